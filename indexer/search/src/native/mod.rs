//! The transport-independent search service. It takes a request and the caller's scope and returns a result
//! or an error.
//!
//! A request is first checked against the scope and parsed. The service then opens a view, resolves the query
//! against it, embeds the text of a semantic search, and executes it with `query`. No row outside the scope
//! is returned (NS-2).
//!
//! Not handled here: transport (gRPC and HTTP, in `siltstone-api`), authentication, and the command-line
//! names of request fields.

mod authorized_view;
mod changes;
mod delete;
mod delete_damaged;
mod delete_preview;
mod delete_status;
mod discards;
mod error;
mod export;
mod fields;
mod globs;
mod pages;
mod plan_cache;
mod request;
mod resolve;
mod result;
mod rows;
mod semantic;
mod service;
mod short;
mod status;
mod table;
mod tail;
mod validated;
mod whole_matches;

pub use crate::plan::cell::Cell;
pub use crate::query::{ColumnKind, Table, TableColumn};
pub(crate) use authorized_view::AuthorizedView;
pub use changes::{ChangesParams, Comparison};
pub(crate) use delete::matching_rows;
pub use delete::{DeleteError, DeleteOutcome, DeleteParams};
pub use delete_damaged::{DamagedDeletes, namespaces_in_object};
pub use delete_preview::DeletePreview;
pub use delete_status::DeleteStatus;
pub use error::NAMESPACES_MAX;
pub use error::SearchError;
pub use export::{ExportPart, ExportRequest, ExportStream, RowEncoder, cell_of};
pub use fields::CountByParams;
pub use globs::expand_globs;
pub use pages::{Page, PageParams, PageToken, PartSize};
pub use request::{
    HistogramParams, PatternsParams, QueryRequest, RowsRequest, TailParams, commit_token_of, like_of,
    model_id_of,
};
pub(crate) use request::{LIMIT_MAX, limit_of};
pub use result::{Explanation, QueryResponse, ResponseInfo, TailFrame, backfill_warning};
pub use rows::RowStream;
pub use service::SearchEngine;
pub use status::not_administered;
pub use status::{NamespaceStatus, StorageTotals, StoreStatus};
pub use tail::{TailStream, is_searched};
