//! What a failed call is told as.

use std::error::Error;
use tonic::Status;

/// What members say around the reason of a refusal, and so do we.
const AROUND: [(&str, &str); 2] = [("reach the metadata group: ", ""), ("give the metadata group a command: ", "; trying again changes nothing")];

/// What lies at the bottom of a status: what the system said where a connection failed, else the member's words.
pub(crate) fn reason_of(status: &Status) -> String {
    let mut cause: Option<&(dyn Error + 'static)> = status.source();
    let mut innermost = None;
    while let Some(error) = cause {
        innermost = Some(error.to_string());
        cause = error.source();
    }
    match innermost {
        Some(innermost) if !status.message().contains(&innermost) => format!("{}: {innermost}", status.message()),
        _ => {
            let message = status.message();
            let within = |(before, after): &(&str, &str)| message.strip_prefix(before)?.strip_suffix(after);
            AROUND.iter().find_map(within).unwrap_or(message).to_owned()
        }
    }
}
