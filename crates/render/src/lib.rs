//! Text and JSON rendering of query results. Shared by the CLI and the HTTP API so that their output is
//! consistent.
//!
//! Not handled here: terminal layout, colours and RPCs.

pub mod csv;
mod head;
mod highlight;
mod message;
mod pattern;
mod response;
mod row;
mod suspects;
pub mod table;
mod timeline;
mod trace_id;

pub use head::without_head;
pub use highlight::RowHighlights;
pub use message::{message_of, quoted, without_colours};
pub use pattern::{VARIABLE, change_message, displayed_pattern, group_message, pattern_message};
pub use response::{
    changes_json, count_json, explain_json, kind_name, pattern_json, rollout_text, values_json,
};
pub use row::{row_json, severity_number, severity_of, time_text};
pub use suspects::{evidence_name, explanation, suspects_summary};
pub use timeline::{Timeline, TimelineStep};
pub use trace_id::TraceId;
