//! Calls to the group using a command's connection options: member status, and requests to the leader.

use crate::args::GroupArgs;
use crate::error::{CommandError, MemberConnectFailure};
use siltstone_metadata_client::admin::{AdminError, Client, GroupAdmin};
use siltstone_proto::metadata::v1 as pb;
use siltstone_raft::serve::{TlsFiles, tls_hint, without_preface};
use tonic::{Response, Status};

fn group(members: Vec<String>, tls: Option<&TlsFiles>) -> Result<GroupAdmin, CommandError> {
    Ok(GroupAdmin::new(members, tls.map(TlsFiles::client).transpose()?))
}

/// Returns a client for a member, and the member's status.
pub(crate) async fn fetch_status(
    address: &str,
    tls: Option<&TlsFiles>,
) -> Result<(Client, pb::StatusResponse), CommandError> {
    group(vec![address.to_owned()], tls)?
        .fetch_status(address)
        .await
        .map_err(|error| command_error(error, tls.is_some()))
}

/// Runs an operation on the group's admin client.
pub(crate) async fn administer<T, F, Fut>(args: &GroupArgs, call: F) -> Result<T, CommandError>
where
    F: FnOnce(GroupAdmin) -> Fut,
    Fut: Future<Output = Result<T, AdminError>>,
{
    let tls = args.tls.files();
    call(group(args.group.clone(), tls.as_ref())?).await.map_err(|error| command_error(error, tls.is_some()))
}

/// Sends the leader a raw request, for operations that the admin client does not wrap.
pub(crate) async fn leader<T, F, Fut>(args: &GroupArgs, call: F) -> Result<T, CommandError>
where
    F: Fn(Client) -> Fut,
    Fut: Future<Output = Result<Response<T>, Status>>,
{
    administer(args, |group| async move { group.leader(call).await }).await
}

/// Converts an admin error, adding a hint about the flags that are likely to fix it.
fn command_error(error: AdminError, speaks_tls: bool) -> CommandError {
    match error {
        AdminError::Unreachable(members) => {
            let failures = members.into_iter().map(|member| {
                let reason = without_preface(&member.reason);
                MemberConnectFailure { address: member.address, hint: tls_hint(&reason, speaks_tls), reason }
            });
            unreachable_error(failures.collect())
        }
        AdminError::Rejected(status) => CommandError::Rejected(*status),
        error @ AdminError::Form { .. } => CommandError::Usage(error.to_string()),
    }
}

/// Builds the error for when no member was reachable, with the reason for each.
pub(crate) fn unreachable_error(failures: Vec<MemberConnectFailure>) -> CommandError {
    if failures.is_empty() {
        CommandError::Usage("specify the group's addresses with --group".to_owned())
    } else {
        CommandError::Unreachable(failures)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    /// A TLS server's response to plaintext: the fatal alert `unexpected_message` (RFC 8446, sections 5.1 and
    /// 6).
    const ALERT: [u8; 7] = [21, 3, 3, 0, 2, 2, 10];

    #[tokio::test]
    async fn plaintext_call_to_tls_member_suggests_flags() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let member = tokio::spawn(async move {
            let mut streams = Vec::new();
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                stream.write_all(&ALERT).await.unwrap();
                streams.push(stream);
            }
        });
        let error = fetch_status(&address, None).await.unwrap_err();
        let text = error.to_string();
        assert!(
            text.starts_with(&format!("failed to reach the metadata group at {address}: "))
                && text.contains("pass --tls-ca"),
            "{text}"
        );
        member.abort();
    }
}
