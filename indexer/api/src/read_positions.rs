//! Read positions and producer state for importers. Each caller sees only its own.

use super::status::status_of;
use siltstone_core::{CommitIndex, Principal, SharedSort};
use siltstone_format::manifest::{
    Manifest, ProducerKey, ProducerState, READ_POSITION_KEY_PREFIX, READ_POSITION_LEN_MAX,
    READ_POSITIONS_MAX, SEQUENCE_WINDOW, SettingRecord, StorageVersion, read_position_prefix,
};
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use siltstone_proto::v1::{
    GetProducerResponse, GetReadPositionsRequest, GetReadPositionsResponse, PutReadPositionRequest,
    PutReadPositionResponse, ReadPosition,
};
use siltstone_runtime::log_throttle::LogThrottle;
use std::ops::Bound;
use std::time::Duration;
use tonic::Status;

/// The maximum lengths of source and file names.
const SOURCE_LEN_MAX: usize = 256;
const FILE_LEN_MAX: usize = 64;

/// The maximum number of positions returned per source, newest first, so that the response fits into one
/// message. No real log has this many files.
const RETURNED_POSITIONS_MAX: usize = 8_192;

/// How long a request waits to catch up with writes from other processes.
const WAIT: Duration = Duration::from_secs(10);

/// The length of the hexadecimal producer names used by imports that predate read positions.
const HEXADECIMAL_LEN: usize = 32;

pub(super) async fn get(
    metadata: &dyn MetadataClient,
    principal: &Principal,
    request: &GetReadPositionsRequest,
) -> Result<GetReadPositionsResponse, Status> {
    let prefix = prefix_of(principal, &request.source)?;
    let manifest = newest(metadata).await?;
    let mut settings: Vec<&SettingRecord> = manifest.read_positions(&prefix).map(AsRef::as_ref).collect();
    settings.shared_sort_by_key(|setting| std::cmp::Reverse(setting.changed_at));
    settings.truncate(RETURNED_POSITIONS_MAX);
    let wire_position = |setting: &SettingRecord| ReadPosition {
        file: setting.key[prefix.len()..].to_owned(),
        position: setting.value.clone(),
        version: setting.changed_at.0,
    };
    Ok(GetReadPositionsResponse { positions: settings.into_iter().map(wire_position).collect() })
}

pub(super) async fn put(
    metadata: &dyn MetadataClient,
    principal: &Principal,
    request: PutReadPositionRequest,
) -> Result<PutReadPositionResponse, Status> {
    let mut key = prefix_of(principal, &request.source)?;
    if !(1..=FILE_LEN_MAX).contains(&request.file.len()) {
        return Err(Status::invalid_argument(format!(
            "invalid read position: the file name must have 1 to {FILE_LEN_MAX} bytes"
        )));
    }
    if request.position.len() > READ_POSITION_LEN_MAX {
        return Err(Status::invalid_argument(format!(
            "invalid read position: it can have at most {READ_POSITION_LEN_MAX} bytes"
        )));
    }
    key.push_str(&request.file);
    let value = Some(request.position).filter(|value| !value.is_empty());
    let forgotten = if request.version == 0 && value.is_some() { make_room(metadata).await? } else { 0 };
    let put = metadata.put_setting(&key, value, Some(CommitIndex(request.version))).await;
    let version = put.map_err(|error| status_of(error.kind(), &error))?.0;
    Ok(PutReadPositionResponse { version, forgotten })
}

/// Evicts the least recently changed position if the limit is reached.
async fn make_room(metadata: &dyn MetadataClient) -> Result<u64, Status> {
    static FORGOTTEN: LogThrottle = LogThrottle::new();
    let manifest = metadata.manifest();
    if manifest.settings.size() < READ_POSITIONS_MAX
        || manifest.read_positions(READ_POSITION_KEY_PREFIX).count() < READ_POSITIONS_MAX
    {
        return Ok(0);
    }
    let Some(oldest) =
        manifest.read_positions(READ_POSITION_KEY_PREFIX).min_by_key(|setting| setting.changed_at)
    else {
        return Ok(0);
    };
    match metadata.put_setting(&oldest.key, None, Some(oldest.changed_at)).await {
        Ok(_) => {}
        // The position was just changed, or another call has evicted it.
        Err(ClientError::Rejected(_)) => return Ok(0),
        Err(error) => return Err(status_of(error.kind(), &error)),
    }
    let message = "evicted the least recently updated read position; importing that file again will add its \
                   entries again";
    if let Some(times) = FORGOTTEN.should_log(message) {
        tracing::warn!(kept = READ_POSITIONS_MAX, times, "{message}");
    }
    Ok(1)
}

/// Returns the state of a producer across all namespaces.
pub(super) fn producer(manifest: &Manifest, principal: &Principal, name: &str) -> GetProducerResponse {
    let key = |name: &str| ProducerKey { principal: principal.0.clone(), producer: name.to_owned() };
    let (producer_key, first) = (key(name), key(""));
    let mut response = GetProducerResponse {
        accepts_ids: manifest.storage_version() >= StorageVersion::V2,
        ..GetProducerResponse::default()
    };
    let mut states: Vec<ProducerState> = Vec::new();
    for namespace in manifest.namespaces.values() {
        states.extend(namespace.producers.get(&producer_key));
        let own = namespace
            .producers
            .range((Bound::Included(&first), Bound::Unbounded))
            .take_while(|(key, _)| key.principal == principal.0);
        let newest =
            own.filter(|(key, _)| is_hexadecimal(&key.producer)).map(|(_, state)| state.updated_at_ms).max();
        response.hexadecimal_newest_ms = response.hexadecimal_newest_ms.max(newest.unwrap_or(0));
    }
    response.sequence = states.iter().map(|state| state.last).max().unwrap_or(0);
    response.settled_sequence = match &states[..] {
        [state] => settled(state),
        // A sequence may have had entries for only some of the namespaces.
        _ => response.sequence.saturating_sub(SEQUENCE_WINDOW),
    };
    response
}

/// Returns the last sequence before the first one that is not known to be stored.
fn settled(state: &ProducerState) -> u64 {
    let oldest = state.last.saturating_sub(SEQUENCE_WINDOW - 1).max(1);
    (oldest..=state.last)
        .find(|sequence| !state.is_duplicate(*sequence))
        .map_or(state.last, |missing| missing - 1)
}

fn is_hexadecimal(name: &str) -> bool {
    name.len() == HEXADECIMAL_LEN && name.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

/// Returns the key prefix of a caller's positions for a source.
fn prefix_of(principal: &Principal, source: &str) -> Result<String, Status> {
    if !(1..=SOURCE_LEN_MAX).contains(&source.len()) {
        return Err(Status::invalid_argument(format!(
            "invalid source for read positions: the name must have 1 to {SOURCE_LEN_MAX} bytes"
        )));
    }
    Ok(read_position_prefix(&principal.0, source))
}

/// Returns a manifest that includes everything committed by any process before this call.
async fn newest(metadata: &dyn MetadataClient) -> Result<Manifest, Status> {
    let unavailable = |error: ClientError| status_of(error.kind(), &error);
    let read = async { metadata.wait_for(metadata.read_index().await?).await };
    match tokio::time::timeout(WAIT, read).await {
        Ok(manifest) => manifest.map_err(unavailable),
        Err(_) => Err(Status::unavailable("failed to get read positions: the metadata group timed out")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_producer_is_settled_up_to_its_first_gap() {
        let state = |last, window| ProducerState { last, window, updated_at_ms: 0 };
        for (last, window, expected) in [
            (1, 1, 1),
            (4, 0b1111, 4),
            (4, 0b1011, 1),
            (4, 0b0111, 0),
            (100, u64::MAX, 100),
            (100, u64::MAX >> 1, 36),
            (100, 1, 36),
        ] {
            assert_eq!(settled(&state(last, window)), expected, "{last} {window:b}");
        }
    }
}
