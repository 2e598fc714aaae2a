//! The client of Alertmanager's API v2, and the metrics of alerting.

use super::error::AlertError;
use super::rule::Labels;
use parking_lot::Mutex;
use serde::Serialize;
use siltstone_metrics::MetricFamilies;

/// Alertmanager resolves an alert at `ends_at`, unless it is sent again.
#[derive(Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PostedAlert {
    pub(super) labels: Labels,
    pub(super) annotations: Labels,
    pub(super) starts_at: String,
    pub(super) ends_at: String,
    #[serde(rename = "generatorURL")]
    pub(super) generator_url: String,
}

/// Each pair counts successes and failures.
#[derive(Clone, Copy, Default)]
pub(super) struct AlertCounts {
    pub(super) evaluations: [u64; 2],
    pub(super) missed_evaluations: u64,
    deliveries: [u64; 2],
}

/// The destination of alerts.
pub struct Alertmanager {
    #[cfg(feature = "alerts")]
    replicas: (reqwest::Client, Vec<reqwest::Url>),
    /// The address of the web UI in links.
    pub(crate) external_url: Option<String>,
    pub(super) counts: Mutex<AlertCounts>,
}

impl Alertmanager {
    /// Sends to all replicas. One is sufficient, because they deduplicate notifications.
    pub(super) async fn send(&self, alerts: &[PostedAlert]) -> Result<(), AlertError> {
        let results = self.post(alerts).await;
        results.iter().for_each(|result| self.counts.lock().deliveries[usize::from(result.is_err())] += 1);
        results.into_iter().reduce(Result::or).unwrap_or(Ok(())).map_err(AlertError::Delivery)
    }

    /// Adds the counters, which are zero without a destination.
    pub fn add_metrics(destination: Option<&Self>, families: &mut MetricFamilies) {
        let counts = destination.map(|destination| *destination.counts.lock()).unwrap_or_default();
        let by_result = |[ok, failed]: [u64; 2]| [("ok", ok as f64), ("failed", failed as f64)];
        let evaluations =
            by_result(counts.evaluations).into_iter().chain([("missed", counts.missed_evaluations as f64)]);
        families.counters("alert_evaluations_total", "Evaluations of alert rules.", "result", evaluations);
        families.counters(
            "alert_deliveries_total",
            "Requests to Alertmanager.",
            "result",
            by_result(counts.deliveries),
        );
    }
}

#[cfg(feature = "alerts")]
impl Alertmanager {
    const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(3);

    /// Validates the URLs of the replicas and of the web UI.
    pub fn new(urls: &[String], external_url: Option<String>) -> Result<Self, AlertError> {
        // A URL can have a password, so no error quotes it.
        let parse = |url: &str| {
            let url = reqwest::Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
            url.ok_or_else(|| AlertError::Destination("expected a URL such as http://HOST:9093".to_owned()))
        };
        external_url.as_deref().map(parse).transpose()?;
        let urls = urls.iter().map(|url| parse(&format!("{}/api/v2/alerts", url.trim_end_matches('/'))));
        let urls = urls.collect::<Result<Vec<_>, _>>()?;
        // Fails only if a provider is already installed.
        #[expect(deprecated, reason = "the alternative, aws-lc, is banned in deny.toml")]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut client = reqwest::Client::builder()
            .timeout(Self::TIMEOUT)
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy();
        if urls.iter().all(|url| url.scheme() == "http") {
            // An image need not have a trust store then.
            client = client.tls_certs_only([]);
        }
        let client =
            client.build().map_err(|error| AlertError::Destination(siltstone_core::with_causes(&error)))?;
        Ok(Self { replicas: (client, urls), external_url, counts: Mutex::default() })
    }

    async fn post(&self, alerts: &[PostedAlert]) -> Vec<Result<(), String>> {
        let (client, urls) = &self.replicas;
        let requests = Vec::from_iter(urls.iter().map(|url| client.post(url.clone()).json(alerts).send()));
        let results = futures::future::join_all(requests).await.into_iter().map(|response| {
            let status =
                response.map_err(|error| siltstone_core::with_causes(&error.without_url()))?.status();
            if status.is_success() { Ok(()) } else { Err(format!("it returned {status}")) }
        });
        results.collect()
    }
}

#[cfg(not(feature = "alerts"))]
impl Alertmanager {
    /// Always fails, because this build has no HTTP client.
    pub fn new(_: &[String], _: Option<String>) -> Result<Self, AlertError> {
        Err(AlertError::Destination(siltstone_core::feature_disabled("alerts")))
    }

    fn post(&self, _: &[PostedAlert]) -> impl Future<Output = Vec<Result<(), String>>> {
        std::future::ready(Vec::new())
    }
}
