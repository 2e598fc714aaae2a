//! The transport-independent search service. It takes a request and the caller's scope and returns a result or an error.
//!
//! A request is first checked against the scope and parsed. The service then opens a view, resolves the query against it, embeds the text of a
//! semantic search, and executes it with `query`. No row outside the scope is returned (NS-2).
//!
//! Not handled here: transport (gRPC and HTTP, in `serve`), authentication, and the command-line names of request fields.

mod validated;
mod changes;
mod error;
mod fields;
mod result;
mod globs;
mod semantic;
mod authorized_view;
mod pages;
mod resolve;
mod request;
mod rows;
mod service;
mod status;
mod tail;

pub use changes::{ChangesParams, Comparison};
pub use error::SearchError;
pub use error::NAMESPACES_MAX;
pub use fields::CountByParams;
pub use result::{QueryResponse, ResponseInfo, Explanation, TailFrame};
pub use globs::expand_globs;
pub(crate) use authorized_view::AuthorizedView;
pub use pages::{Page, PageParams, PageToken, PartSize};
pub use request::{SearchRequest, HistogramParams, PatternsParams, RowsRequest, TailParams, commit_token_of, like_of, model_id_of};
pub use rows::RowStream;
pub use service::SearchEngine;
pub use status::not_administered;
pub use status::{NamespaceStatus, StoreStatus, StorageTotals};
pub use tail::TailStream;
