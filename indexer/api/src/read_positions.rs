//! How far files were read, and what is known of producers: for whoever imports, each caller its own.

use super::status::status_of;
use siltstone_core::{CommitIndex, Principal};
use siltstone_format::manifest::{
    Manifest, ProducerKey, ProducerState, READ_POSITION_KEY_PREFIX, READ_POSITION_LEN_MAX, READ_POSITIONS_MAX, SEQUENCE_WINDOW, SettingRecord,
    read_position_prefix,
};
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use siltstone_proto::v1::{
    GetProducerResponse, GetReadPositionsRequest, GetReadPositionsResponse, PutReadPositionRequest, PutReadPositionResponse, ReadPosition,
};
use siltstone_runtime::repeats::Repeats;
use std::ops::Bound;
use std::time::Duration;
use tonic::Status;

/// Bytes that a caller's names for a source and a file have at most.
const SOURCE_LEN_MAX: usize = 256;
const FILE_LEN_MAX: usize = 64;

/// Positions of one source that are told, the newest: an answer has to fit one message. No log has so many files.
const TOLD_MAX: usize = 8_192;

/// How long an answer may wait for what another process wrote.
const WAIT: Duration = Duration::from_secs(10);

/// Digits of the names that imports without positions gave their producers.
const HEXADECIMAL_LEN: usize = 32;

pub(super) async fn get(
    metadata: &dyn MetadataClient,
    principal: &Principal,
    request: &GetReadPositionsRequest,
) -> Result<GetReadPositionsResponse, Status> {
    let prefix = prefix_of(principal, &request.source)?;
    let manifest = newest(metadata).await?;
    let mut settings: Vec<&SettingRecord> = manifest.read_positions(&prefix).map(AsRef::as_ref).collect();
    settings.sort_by_key(|setting| std::cmp::Reverse(setting.changed_at));
    settings.truncate(TOLD_MAX);
    let told = |setting: &SettingRecord| ReadPosition {
        file: setting.key[prefix.len()..].to_owned(),
        position: setting.value.clone(),
        version: setting.changed_at.0,
    };
    Ok(GetReadPositionsResponse { positions: settings.into_iter().map(told).collect() })
}

pub(super) async fn put(
    metadata: &dyn MetadataClient,
    principal: &Principal,
    request: PutReadPositionRequest,
) -> Result<PutReadPositionResponse, Status> {
    let mut key = prefix_of(principal, &request.source)?;
    if !(1..=FILE_LEN_MAX).contains(&request.file.len()) {
        return Err(Status::invalid_argument(format!("keep a read position: the name of a file has 1 to {FILE_LEN_MAX} bytes")));
    }
    if request.position.len() > READ_POSITION_LEN_MAX {
        return Err(Status::invalid_argument(format!("keep a read position: it has at most {READ_POSITION_LEN_MAX} bytes")));
    }
    key.push_str(&request.file);
    let value = Some(request.position).filter(|value| !value.is_empty());
    let forgotten = if request.version == 0 && value.is_some() { make_room(metadata).await? } else { 0 };
    let put = metadata.put_setting(&key, value, Some(CommitIndex(request.version))).await;
    let version = put.map_err(|error| status_of(error.kind(), &error))?.0;
    Ok(PutReadPositionResponse { version, forgotten })
}

/// Forgets what was not changed for longest, where there is no room for one more.
async fn make_room(metadata: &dyn MetadataClient) -> Result<u64, Status> {
    static FORGOTTEN: Repeats = Repeats::new();
    let manifest = metadata.manifest();
    if manifest.settings.size() < READ_POSITIONS_MAX || manifest.read_positions(READ_POSITION_KEY_PREFIX).count() < READ_POSITIONS_MAX {
        return Ok(0);
    }
    let Some(oldest) = manifest.read_positions(READ_POSITION_KEY_PREFIX).min_by_key(|setting| setting.changed_at) else { return Ok(0) };
    match metadata.put_setting(&oldest.key, None, Some(oldest.changed_at)).await {
        Ok(_) => {}
        // It is in use after all, and another call makes room or has made it.
        Err(ClientError::Rejected(_)) => return Ok(0),
        Err(error) => return Err(status_of(error.kind(), &error)),
    }
    let message = "forgot how far files were read that have not grown for longest: imported again, they are added again";
    if let Some(times) = FORGOTTEN.worth_a_line(message) {
        tracing::warn!(kept = READ_POSITIONS_MAX, times, "{message}");
    }
    Ok(1)
}

/// What is known of a producer in all namespaces.
pub(super) fn producer(manifest: &Manifest, principal: &Principal, name: &str) -> GetProducerResponse {
    let key = |name: &str| ProducerKey { principal: principal.0.clone(), producer: name.to_owned() };
    let (asked, first) = (key(name), key(""));
    let mut answer = GetProducerResponse::default();
    let mut states: Vec<ProducerState> = Vec::new();
    for namespace in manifest.namespaces.values() {
        states.extend(namespace.producers.get(&asked));
        let own = namespace.producers.range((Bound::Included(&first), Bound::Unbounded)).take_while(|(key, _)| key.principal == principal.0);
        let newest = own.filter(|(key, _)| is_hexadecimal(&key.producer)).map(|(_, state)| state.updated_at_ms).max();
        answer.hexadecimal_newest_ms = answer.hexadecimal_newest_ms.max(newest.unwrap_or(0));
    }
    answer.sequence = states.iter().map(|state| state.last).max().unwrap_or(0);
    answer.settled_sequence = match &states[..] {
        [state] => settled(state),
        // A sequence may have had entries for some of its namespaces only.
        _ => answer.sequence.saturating_sub(SEQUENCE_WINDOW),
    };
    answer
}

/// The last sequence before the first that is not known to have come.
fn settled(state: &ProducerState) -> u64 {
    let oldest = state.last.saturating_sub(SEQUENCE_WINDOW - 1).max(1);
    (oldest..=state.last).find(|sequence| !state.is_duplicate(*sequence)).map_or(state.last, |missing| missing - 1)
}

fn is_hexadecimal(name: &str) -> bool {
    name.len() == HEXADECIMAL_LEN && name.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

/// What the keys of a caller's positions of a source begin with.
fn prefix_of(principal: &Principal, source: &str) -> Result<String, Status> {
    if !(1..=SOURCE_LEN_MAX).contains(&source.len()) {
        return Err(Status::invalid_argument(format!("find read positions: the name of a source has 1 to {SOURCE_LEN_MAX} bytes")));
    }
    Ok(read_position_prefix(&principal.0, source))
}

/// The manifest with all that was committed before this call, by whatever process.
async fn newest(metadata: &dyn MetadataClient) -> Result<Manifest, Status> {
    let unavailable = |error: ClientError| status_of(error.kind(), &error);
    let read = async { metadata.wait_for(metadata.read_index().await?).await };
    match tokio::time::timeout(WAIT, read).await {
        Ok(manifest) => manifest.map_err(unavailable),
        Err(_) => Err(Status::unavailable("find read positions: the metadata group does not answer in time")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_producer_is_settled_up_to_its_first_gap() {
        let state = |last, window| ProducerState { last, window, updated_at_ms: 0 };
        for (last, window, expected) in
            [(1, 1, 1), (4, 0b1111, 4), (4, 0b1011, 1), (4, 0b0111, 0), (100, u64::MAX, 100), (100, u64::MAX >> 1, 36), (100, 1, 36)]
        {
            assert_eq!(settled(&state(last, window)), expected, "{last} {window:b}");
        }
    }
}
