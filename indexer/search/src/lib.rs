//! The read path. `view` pins a manifest version and opens its data, `query` evaluates an expression on a view, and `native` (native queries) and
//! `logql` turn a request and the caller's scope into a result. `gpu` sends expensive vector searches to the GPU pool, and `changes` scores
//! changes in pattern counts.
//!
//! Transports are in `siltstone-api`.

pub mod changes;
pub mod gpu;
pub mod logql;
pub mod native;
pub mod query;
pub mod view;
