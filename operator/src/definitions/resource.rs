//! What the controller needs to know about a resource.

use crate::crd::SearchCluster;
use crate::indexer_call::IndexerCallError;
use jiff::Timestamp;
use kube::api::ObjectMeta;
use kube::{Api, Client, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;

pub(super) const READY: &str = "Ready";
pub(super) const INVALID: &str = "Invalid";
pub(super) const WAITING: &str = "Waiting";

/// The name of a SearchCluster and its response.
pub(super) type ClusterResponse<T> = (String, Result<T, IndexerCallError>);

/// A resource whose definition is stored by indexers.
pub(super) trait Definition:
    Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static
{
    const KIND: &'static str;
    const FINALIZER: &'static str;
    type Response: Send;
    type Status: PartialEq + Serialize + Send;

    fn api(&self, client: Client) -> Api<Self>;
    /// The peer method and body that store the definition.
    fn put(&self, namespace: Option<&ObjectMeta>) -> (&'static str, Vec<u8>);
    fn removal(&self) -> (&'static str, Vec<u8>);
    fn decode(body: &[u8]) -> Option<Self::Response>;
    fn current_status(&self) -> Option<&Self::Status>;
    /// The flag is `true` if the status is not expected to change soon.
    fn next_status(
        &self,
        responses: &[ClusterResponse<Self::Response>],
        now: Timestamp,
    ) -> (Self::Status, bool);

    fn is_used_by(_: &SearchCluster) -> bool {
        true
    }
}

/// Returns the phase and the message if a cluster has not stored the definition.
pub(super) fn failure_of<T>(responses: &[ClusterResponse<T>]) -> Option<(&'static str, String)> {
    let errors = responses.iter().filter_map(|(cluster, response)| Some((cluster, response.as_ref().err()?)));
    Some(match errors.max_by_key(|(_, error)| matches!(error, IndexerCallError::Invalid(_)))? {
        (_, IndexerCallError::Invalid(reason)) => (INVALID, reason.clone()),
        (cluster, error) => (WAITING, format!("SearchCluster {cluster}: {error}")),
    })
}
