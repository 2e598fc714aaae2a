//! The transport-independent search service. It takes a request and the caller's scope and returns a result or an error.
//!
//! A request is first checked against the scope and parsed. The service then opens a view, resolves the query against it, embeds the text of a
//! semantic search, and executes it with `query`. No row outside the scope is returned (NS-2).
//!
//! Not handled here: transport (gRPC and HTTP, in `serve`), authentication, and the command-line names of request fields.

mod asked;
mod changes;
mod error;
mod fields;
mod found;
mod globs;
mod meaning;
mod opened;
mod pages;
mod reading;
mod request;
mod rows;
mod service;
mod status;
mod tail;

pub use changes::{ChangesAsk, Comparison};
pub use error::AnswerError;
pub use error::NAMESPACES_MAX;
pub use fields::CountByAsk;
pub use found::{Answer, AnswerInfo, Explanation, TailFrame};
pub use globs::expand_globs;
pub(crate) use opened::OpenedView;
pub use pages::{Page, PageAsk, PageToken, PartSize};
pub use request::{Ask, HistogramAsk, PatternsAsk, SearchAsk, TailAsk, commit_token_of, like_of, model_id_of};
pub use rows::RowStream;
pub use service::Answers;
pub use status::not_administered;
pub use status::{NamespaceStatus, StoreStatus, Volume};
pub use tail::TailStream;
