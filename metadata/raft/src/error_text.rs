//! User-facing messages for openraft's errors. Its own messages expose internal types and describe its
//! components instead of the group.
//!
//! Not handled here: how callers react to an error.

use crate::types::RaftTypes;
use openraft::errors::{
    ClientWriteError, Fatal, ForwardReason, ForwardToLeader, Infallible, InitializeError,
    LinearizableReadError, RaftError,
};
use openraft::{ConfigError, StorageError};
use siltstone_core::with_causes;
use std::error::Error;
use std::io;

pub(crate) trait ErrorText {
    fn error_text(&self) -> String;
}

impl<E> ErrorText for RaftError<RaftTypes, E>
where
    E: ErrorText,
{
    fn error_text(&self) -> String {
        match self {
            Self::APIError(error) => error.error_text(),
            Self::Fatal(error) => error.error_text(),
        }
    }
}

impl ErrorText for Fatal<RaftTypes> {
    fn error_text(&self) -> String {
        match self {
            Self::StorageError(error) => error.error_text(),
            Self::Panicked => "a task of this member panicked; this is a bug, see the member's log output \
                               for the location"
                .to_owned(),
            Self::Stopped => "this member has stopped".to_owned(),
        }
    }
}

impl ErrorText for StorageError<RaftTypes> {
    /// The operation and its cause come from our own errors. openraft stores each as text, prefixed with its
    /// type name and followed by its causes.
    fn error_text(&self) -> String {
        let mut texts = Vec::new();
        let mut next = self.source();
        while let Some(error) = next {
            let (text, cause) = (error.to_string(), error.source());
            let text =
                cause.and_then(|cause| text.strip_suffix(&format!("; source: {cause}"))).unwrap_or(&text);
            let text =
                text.split_once(": ").filter(|(name, _)| is_type_name(name)).map_or(text, |(_, text)| text);
            texts.push(text.to_owned());
            next = cause;
        }
        if texts.is_empty() { self.to_string() } else { texts.join(": ") }
    }
}

fn is_type_name(text: &str) -> bool {
    text.contains("::") && !text.contains(' ')
}

impl ErrorText for io::Error {
    fn error_text(&self) -> String {
        with_causes(self)
    }
}

impl ErrorText for ConfigError {
    fn error_text(&self) -> String {
        self.to_string()
    }
}

impl ErrorText for ForwardToLeader<RaftTypes> {
    fn error_text(&self) -> String {
        match (self.leader_id, self.reason) {
            (_, ForwardReason::LeaseExpired) => "the leader cannot reach a quorum".to_owned(),
            (Some(id), _) => format!("member {id} is the leader"),
            (None, _) => "the group has no leader".to_owned(),
        }
    }
}

impl ErrorText for LinearizableReadError<RaftTypes> {
    fn error_text(&self) -> String {
        match self {
            Self::ForwardToLeader(error) => error.error_text(),
            Self::QuorumNotEnough(_) => "the leader cannot reach a quorum".to_owned(),
        }
    }
}

impl ErrorText for ClientWriteError<RaftTypes> {
    fn error_text(&self) -> String {
        match self {
            Self::ForwardToLeader(error) | Self::LogEntryDiscarded(error) => {
                format!("leadership was lost: {}", error.error_text())
            }
            Self::ChangeMembershipError(_) | Self::PreconditionFailed(_) => {
                "a conflicting membership change is in progress".to_owned()
            }
        }
    }
}

impl ErrorText for InitializeError<RaftTypes> {
    fn error_text(&self) -> String {
        match self {
            Self::NotAllowed(_) => "the group is already initialized".to_owned(),
            Self::InvalidMembership(error) => error.to_string(),
            Self::NotInMembers(error) => {
                format!("member {} is not one of the initial members", error.node_id)
            }
        }
    }
}

impl ErrorText for Infallible {
    fn error_text(&self) -> String {
        match *self {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openraft::BasicNode;
    use openraft::errors::ErrorSource;
    use siltstone_wal::WalError;
    use std::path::PathBuf;
    use std::sync::Arc;

    #[test]
    fn a_failure_of_the_disk_names_the_file_and_the_reason() {
        let full = Arc::new(io::Error::new(io::ErrorKind::StorageFull, "no space: source: none"));
        let cause = WalError::Io { verb: "write", path: PathBuf::from("/data/wal/1"), source: full };
        let storage_error = |error: &WalError| {
            StorageError::<RaftTypes>::write_logs(ErrorSource::from_error(&io::Error::other(error.clone())))
        };
        let fatal = RaftError::<RaftTypes, Infallible>::Fatal(Fatal::StorageError(storage_error(&cause)));
        assert_eq!(fatal.error_text(), "failed to write /data/wal/1: no space: source: none");
        let later = WalError::Poisoned { source: Arc::new(cause) };
        assert_eq!(
            storage_error(&later).error_text(),
            "the log is unusable after an earlier failure: failed to write /data/wal/1: no space: source: \
             none"
        );
    }

    #[test]
    fn non_leader_error_names_the_leader() {
        let read = |leader: Option<u64>| {
            let leader_node = leader.map(|_| BasicNode::new("127.0.0.1:7401/1f"));
            RaftError::APIError(LinearizableReadError::ForwardToLeader(ForwardToLeader {
                leader_id: leader,
                leader_node,
                reason: ForwardReason::NotLeader,
            }))
            .error_text()
        };
        assert_eq!([read(Some(2)), read(None)], ["member 2 is the leader", "the group has no leader"]);
    }
}
