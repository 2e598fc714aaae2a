//! An authenticated query request, with its parameters and the namespaces that it may read.

use super::Loki;
use super::error::LokiError;
use super::params::{LokiParams, is_categorized, is_drilldown};
use crate::audit;
use crate::caller::{AuthenticatedCaller, credentials_of};
use crate::otlp::read_body;
use crate::tenant::tenants_of;
use axum::body::Bytes;
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, Method};
use siltstone_access::AccessTarget;
use siltstone_core::ReadScope;
use siltstone_logql::{LogQuery, Query, Selector, StreamForm, TextTest, parse_at, parse_selector};
use siltstone_search::logql::{LogQlEngine, LogQlOptions};
use std::collections::BTreeSet;

/// The body limit of routes that set none, which is axum's.
const FORM_BYTES_MAX: usize = 2 << 20;

/// The label that holds an entry's namespace.
pub(super) const NAMESPACE: &str = "namespace";

/// A request.
pub(super) struct LokiRequest {
    pub(super) headers: HeaderMap,
    pub(super) caller: AuthenticatedCaller,
    pub(super) params: LokiParams,
    now_ns: i64,
}

impl FromRequest<Loki> for LokiRequest {
    type Rejection = LokiError;

    async fn from_request(request: Request, loki: &Loki) -> Result<Self, LokiError> {
        Self::new(request, loki).await
    }
}

impl LokiRequest {
    /// Authenticates a request and reads its parameters.
    pub(super) async fn new(request: Request, loki: &Loki) -> Result<Self, LokiError> {
        let (headers, uri, method) =
            (request.headers().clone(), request.uri().clone(), request.method().clone());
        // Authenticate before reading the body.
        let caller = AuthenticatedCaller::new(loki.authenticator.as_ref(), &credentials_of(&headers)).await?;
        let form = if method == Method::POST || method == Method::PUT {
            read_body(request, FORM_BYTES_MAX).await.map_err(LokiError::Body)?
        } else {
            Bytes::new()
        };
        let params = LokiParams::new(uri.query().unwrap_or_default(), &form);
        if uri.path() != super::DELETE_PATH {
            audit::note_query(|| params.all(&["query", "match[]", "match"]).collect::<Vec<_>>().join("\n"));
        }
        audit::note_range(params.time_ns("start").ok().flatten(), params.time_ns("end").ok().flatten());
        audit::note_details(|| serde_json::json!({"tenants": tenants_of(&headers)}));
        Ok(Self { params, headers, caller, now_ns: loki.clock.now_ns() })
    }

    /// The tenants that the request restricts itself to, if any.
    pub(super) fn tenants(&self) -> Option<Vec<String>> {
        tenants_of(&self.headers)
    }

    /// Returns the engine with the settings of this request.
    pub(super) fn engine(&self, loki: &Loki) -> Result<LogQlEngine, LokiError> {
        let options = LogQlOptions {
            truncates: is_drilldown(&self.headers),
            interval_ns: self.params.interval_ns()?,
            ..loki.logql.options()
        };
        Ok(loki.logql.for_request(options))
    }

    /// How lines are grouped into streams in the response.
    pub(super) fn form(&self) -> StreamForm {
        if is_categorized(&self.headers) { StreamForm::Categorized } else { StreamForm::Merged }
    }

    /// Parses the query and checks that its selectors are selective.
    pub(super) fn query(&self) -> Result<Query, LokiError> {
        let text = self
            .params
            .get("query")
            .ok_or(LokiError::Missing { name: "query", expected: "a query such as {namespace=\"shop\"}" })?;
        let query = parse_at(text, self.now_ns)?;
        query.check_selectors()?;
        Ok(query)
    }

    /// Parses the query, which must be a log query.
    pub(super) fn log_query(&self) -> Result<LogQuery, LokiError> {
        match self.query()? {
            Query::Log(query) => Ok(query),
            Query::Metric(_) => Err(LokiError::NoLines),
        }
    }

    /// Parses the stream selector. A missing one selects all streams.
    pub(super) fn selector(&self) -> Result<Selector, LokiError> {
        Ok(parse_selector(self.params.get("query").unwrap_or_default())?)
    }

    /// Returns the caller's read scope over the namespaces that these selectors match.
    pub(super) async fn scope(&self, loki: &Loki, selectors: &[&Selector]) -> Result<ReadScope, LokiError> {
        let (mut names, named) = (loki.namespaces(selectors), || selected(std::iter::empty(), selectors));
        if let Some(tenants) = self.tenants() {
            names.extend(tenants.iter().cloned());
            let scope = self.caller.read_scope(AccessTarget::Namespaces(&names)).await?;
            if tenants.iter().all(|tenant| scope.may_read(tenant)) {
                audit::note_selected(&names, named, &scope);
                return Ok(scope);
            }
            // Any readable namespace with entries of the tenant permits the request, even one that the
            // selectors exclude.
            names.extend(loki.namespaces(&[&Selector::default()]));
        }
        let scope = self.caller.read_scope(AccessTarget::Namespaces(&names)).await?;
        audit::note_selected(&names, named, &scope);
        Ok(scope)
    }
}

impl Loki {
    /// Returns the maximum number of lines in a response.
    pub(super) fn lines_max(&self) -> usize {
        self.engine.usage().limits().logql_lines_max
    }

    /// Returns the existing namespaces that the selectors match, plus those they name explicitly, which may
    /// be created later.
    pub(super) fn namespaces(&self, selectors: &[&Selector]) -> BTreeSet<String> {
        let manifest = self.metadata.manifest();
        let known = manifest.names.keys().map(AsRef::<str>::as_ref);
        selected(known, selectors)
    }
}

fn selected<'a>(known: impl Iterator<Item = &'a str>, selectors: &[&Selector]) -> BTreeSet<String> {
    let is_meant = |name: &&str| selectors.iter().any(|selector| may_mean(selector, name));
    let mut names: BTreeSet<String> = known.filter(is_meant).map(str::to_owned).collect();
    for selector in selectors {
        let named =
            selector.matchers.iter().filter(|matcher| matcher.name == NAMESPACE).filter_map(|matcher| {
                match &matcher.test {
                    TextTest::Is(name) if !name.is_empty() => Some(name.clone()),
                    _ => None,
                }
            });
        names.extend(named);
    }
    names
}

/// Whether a selector can match a namespace.
pub(super) fn may_mean(selector: &Selector, name: &str) -> bool {
    selector
        .matchers
        .iter()
        .filter(|matcher| matcher.name == NAMESPACE)
        .all(|matcher| matcher.test.holds(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selector_resolves_to_matching_and_named_namespaces() {
        let selected = |texts: &[&str]| {
            let selectors: Vec<Selector> =
                texts.iter().map(|text| parse_selector(text).expect("a selector")).collect();
            let names =
                selected(["bank", "shop", "shop-test"].into_iter(), &selectors.iter().collect::<Vec<_>>());
            names.into_iter().collect::<Vec<_>>().join(" ")
        };
        assert_eq!(selected(&["{}"]), "bank shop shop-test");
        assert_eq!(selected(&[r#"{namespace=~"shop.*", app="x"}"#]), "shop shop-test");
        assert_eq!(selected(&[r#"{namespace="shop"}"#, r#"{namespace="new"}"#]), "new shop");
        assert_eq!(selected(&[r#"{namespace!="shop"}"#]), "bank shop-test");
        assert_eq!(selected(&[]), "");
    }
}
