mod lost_snapshot;
mod support;
mod tls;
