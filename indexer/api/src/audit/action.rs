//! Names a call after its route. Pure.

use super::AuditLevel;
use crate::meter::LOKI_PUSH;
use axum::http::Method;

pub(crate) const SET_RETENTION_PATH: &str = "/siltstone.v1.Admin/SetRetention";

const GRPC_DELETES: [&str; 4] = [
    "/siltstone.v1.Admin/DeleteDamaged",
    "/siltstone.v1.Admin/DeleteEntries",
    "/siltstone.v1.Admin/RemoveNamespace",
    SET_RETENTION_PATH,
];

/// Whether a call can delete entries. Unlike [`Action::of`], it does not allocate.
pub(super) fn is_delete(method: &Method, path: &str) -> bool {
    GRPC_DELETES.contains(&path)
        || (path == "/loki/api/v1/delete" && matches!(*method, Method::POST | Method::PUT))
}

/// What a call does.
pub(super) struct Action {
    pub(super) api: &'static str,
    pub(super) name: String,
    /// The lowest level at which the call is logged if it is permitted.
    pub(super) level: AuditLevel,
}

impl Action {
    pub(super) fn of(method: &Method, path: &str) -> Self {
        let action = |api, name: &str, level| Self { api, name: name.to_owned(), level };
        if let Some((service, method)) =
            path.strip_prefix("/siltstone.v1.").and_then(|rest| rest.split_once('/'))
        {
            let level = match service {
                _ if GRPC_DELETES.contains(&path) => AuditLevel::Deletes,
                "Ingest" => AuditLevel::All,
                "Search" => AuditLevel::Reads,
                _ if ["Get", "List", "Status", "Test"].iter().any(|verb| method.starts_with(verb)) => {
                    AuditLevel::Reads
                }
                _ => AuditLevel::Changes,
            };
            return action("grpc", &snake_case(method), level);
        }
        // The caller chooses parts of some paths, so the order matters: a label can be called `_bulk`.
        match path.strip_prefix("/loki/api/v1/") {
            _ if LOKI_PUSH.contains(&path) => action("loki", "write", AuditLevel::All),
            Some("delete") if method == Method::GET || method == Method::HEAD => {
                action("loki", "get_delete_status", AuditLevel::Reads)
            }
            Some("delete") if method == Method::DELETE => {
                action("loki", "cancel_delete", AuditLevel::Changes)
            }
            Some("delete") => action("loki", "delete_entries", AuditLevel::Deletes),
            Some(rest) => match rest.split_once('/') {
                Some((kind, name)) if name.ends_with("/values") => {
                    action("loki", &format!("{kind}_values"), AuditLevel::Reads)
                }
                _ => action("loki", &rest.replace(['/', '-'], "_"), AuditLevel::Reads),
            },
            None if path.ends_with("/_bulk") => action("elasticsearch", "write", AuditLevel::All),
            None if path.ends_with("/v1/logs") || path.starts_with("/opentelemetry.") => {
                action("otlp", "write", AuditLevel::All)
            }
            None if path == crate::sign_in::FINISH_PATH => action("web", "sign_in", AuditLevel::Changes),
            None => action("http", path, AuditLevel::Changes),
        }
    }
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}
