//! gRPC messages and services: the public API `siltstone.v1`, and `siltstone.metadata.v1`, which is internal
//! to a cluster. The protocol files are the documentation.
//!
//! After changing them, run `cargo test -p siltstone-proto` to regenerate the `generated` directory. It is
//! checked in because the generator would otherwise add almost a minute to the start of every fresh build.
//!
//! Not handled here: conversions to domain types, which belong to the server or the client.

/// Version 1 of the API.
pub mod v1 {
    #![allow(clippy::all, clippy::pedantic, unreachable_pub, missing_docs, reason = "generated code")]
    include!("../generated/siltstone.v1.rs");
}

/// Calls between indexers.
pub mod peer {
    #![allow(clippy::all, clippy::pedantic, unreachable_pub, missing_docs, reason = "generated code")]
    include!("../generated/siltstone.indexer.v1.rs");

    /// The method with which the operator defines a named index. It takes a `PutIndexRequest` and returns a
    /// `PutIndexResponse`.
    pub const PUT_INDEX_METHOD: &str = "put_index";
    /// The method with which the operator drops a named index. It takes a `DropIndexRequest` and returns a
    /// `DropIndexResponse`.
    pub const DROP_INDEX_METHOD: &str = "drop_index";
    /// The method with which the operator stores an `OperatorAlertRule`. It returns an `AlertRuleStatus`.
    pub const PUT_ALERT_RULE_METHOD: &str = "put_alert_rule";
    /// The method with which the operator deletes an alert rule. It takes a `DeleteAlertRuleRequest`.
    pub const DELETE_ALERT_RULE_METHOD: &str = "delete_alert_rule";
    /// The method with which the operator shortens a retention. It takes a `SetRetentionRequest`.
    pub const SET_RETENTION_METHOD: &str = "set_retention";
    /// The method that lists rejected writes in a `StatusResponse`. With an empty request, it covers all
    /// indexers.
    pub const REJECTIONS_METHOD: &str = "rejections";
}

/// The metadata group.
pub mod metadata {
    /// The trailer in which a non-leader returns the leader's address (host:port).
    pub const LEADER_TRAILER: &str = "siltstone-leader";

    /// The trailer that marks a rejection by the member itself, with the value [`OUTCOME_REJECTED`]: the call
    /// had no effect and never will. A proxy can also return UNAVAILABLE, but without that guarantee.
    pub const OUTCOME_TRAILER: &str = "siltstone-outcome";

    /// The value of [`OUTCOME_TRAILER`].
    pub const OUTCOME_REJECTED: &str = "refused";

    /// The maximum message size. Messages carry about 1 MiB and appends about 4 MiB, but either may carry a
    /// single command or entry of up to 64 MiB.
    pub const MESSAGE_BYTES_MAX: usize = 80 << 20;

    /// Idle seconds after which a connection between members is probed. It is closed if the probe gets no
    /// response within the same time. This detects hosts that disappear without closing their connections.
    pub const KEEPALIVE_S: u64 = 2;

    /// Version 1 of its services.
    pub mod v1 {
        #![allow(clippy::all, clippy::pedantic, unreachable_pub, missing_docs, reason = "generated code")]
        include!("../generated/siltstone.metadata.v1.rs");
    }
}

/// The descriptors of the API's services, for server reflection.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("../generated/siltstone.bin");

/// The descriptors of the metadata group's services, for server reflection.
pub const METADATA_FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("../generated/metadata.bin");

#[cfg(test)]
mod generated_test;
