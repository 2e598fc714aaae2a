//! What a search means, for whoever asks: a request in our own types and the caller's scope go in, an answer or a neutral error comes out.
//!
//! The way of a request: `asked` checks it against the scope and understands its text, `service` opens the view, `reading` says what the text means
//! on it, `meaning` turns what ranks by likeness into vectors, `query` answers, and nothing leaves that the scope does not cover (NS-2). What is
//! deliberately not here: transport (`serve`: gRPC's messages and statuses, HTTP), who the caller is, and how a command line names the fields of a
//! request.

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
