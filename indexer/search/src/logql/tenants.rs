//! Loki tenants in queries. A tenant's entries are those stored with its name, and those without a tenant in
//! the namespace of that name.
//!
//! A tenant only filters entries. Permissions are checked by namespace.

use super::{LogQlEngine, LogQlError};
use crate::native::SearchError;
use crate::plan::rank::ByTime;
use crate::query::RowFilter;
use siltstone_core::entry::TENANT_ATTRIBUTE;
use siltstone_core::{Entry, ReadScope, Value};
use siltstone_query::{Expr, Field, Literal, Predicate, TimeRange};
use siltstone_runtime::usage;
use siltstone_segment::TimeOrder;

/// Whether an entry belongs to one of the tenants.
#[must_use]
pub fn is_of_tenants(entry: &Entry, tenants: &[String]) -> bool {
    match entry.attributes.iter().find(|(name, _)| name == TENANT_ATTRIBUTE) {
        Some((_, value)) => matches!(value, Value::Str(tenant) if tenants.contains(tenant)),
        None => tenants.iter().any(|tenant| entry.namespace == *tenant),
    }
}

/// The same test as [`is_of_tenants`], for the index. `None` matches all entries.
pub(super) fn tenant_filter(tenants: Option<&[String]>) -> Expr {
    let of_tenant = |tenant: &String| {
        let in_namespace = Expr::Namespace(Predicate::Equals(Literal::quoted(tenant)));
        Expr::Or(vec![
            stored_with(tenant),
            Expr::And(vec![in_namespace, Expr::Not(Box::new(with_tenant(Predicate::Exists)))]),
        ])
    };
    tenants.map_or(Expr::All, |tenants| Expr::Or(tenants.iter().map(of_tenant).collect()).simplify())
}

fn stored_with(tenant: &str) -> Expr {
    with_tenant(Predicate::Equals(Literal::quoted(tenant)))
}

fn with_tenant(predicate: Predicate) -> Expr {
    Expr::Field(Field::Attribute(TENANT_ATTRIBUTE.to_owned()), predicate)
}

impl LogQlEngine {
    /// Checks that the caller may query these tenants.
    ///
    /// # Errors
    /// Permission is denied for a tenant unless the caller may read the namespace of that name, or one that
    /// has entries of the tenant. The result does not depend on other namespaces, so it reveals nothing about
    /// them.
    pub async fn check_tenants(&self, scope: &ReadScope, tenants: &[String]) -> Result<(), LogQlError> {
        for tenant in tenants {
            if let Err(denied) = scope.check_read([tenant.as_str()])
                && !self.has_readable_entries(scope, tenant).await?
            {
                return Err(SearchError::from(denied).into());
            }
        }
        Ok(())
    }

    async fn has_readable_entries(&self, scope: &ReadScope, tenant: &str) -> Result<bool, LogQlError> {
        let context = self.engine.usage().query();
        let view = context.run(self.engine.open(scope, self.engine.readable_namespaces(scope), "")).await??;
        let filter = RowFilter { expr: stored_with(tenant), range: TimeRange::ALL };
        let newest = ByTime { order: TimeOrder::Newest, limit: 1, after: None, stages: None };
        let found =
            context.run(async { usage::spawn_blocking(move || view.find(&filter, newest)).await }).await?;
        context.end_turn();
        Ok(!found.map_err(|_| SearchError::Thread { what: "find the entries of a tenant" })??.is_empty())
    }
}
