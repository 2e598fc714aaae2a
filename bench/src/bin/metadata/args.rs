//! Command-line arguments.

use crate::measure::Load;
use crate::target::System;
use clap::Parser;
use std::path::PathBuf;
use std::time::Duration;

/// Compares the metadata group with etcd 3.6: three server processes each, gRPC client processes, one 256-byte value per request.
#[derive(Parser, Clone, Debug)]
pub(crate) struct Args {
    /// Numbers of writers to test. Each writer has one write in flight.
    #[arg(long, value_delimiter = ',', default_value = "1,16,64,256")]
    pub(crate) writers: Vec<usize>,

    /// Maximum number of client processes.
    #[arg(long, default_value_t = 4)]
    pub(crate) processes: usize,

    /// Closed-loop windows per system. The systems alternate.
    #[arg(long, default_value_t = 3)]
    pub(crate) rounds: usize,

    /// Length of a closed-loop window, in seconds.
    #[arg(long, default_value_t = 5.0)]
    pub(crate) window_s: f64,

    /// Length of an open-loop window, in seconds.
    #[arg(long, default_value_t = 3.0)]
    pub(crate) open_window_s: f64,

    /// Warm-up time before each window, in seconds.
    #[arg(long, default_value_t = 1.5)]
    pub(crate) warm_up_s: f64,

    /// Skip the open loop.
    #[arg(long)]
    pub(crate) no_open: bool,

    /// Also measure the closed loop with writers spread over all members, for systems whose followers forward writes.
    #[arg(long)]
    pub(crate) spread: bool,

    /// Delays added to each sync, in milliseconds, to compare Siltstone with and without group commit.
    #[arg(long, value_delimiter = ',', default_value = "2,10")]
    pub(crate) sync_delays: Vec<u64>,

    /// Skip the comparison with etcd, or the one with slow syncs.
    #[arg(long, value_parser = ["etcd", "delays"])]
    pub(crate) skip: Option<String>,

    /// Measure only one system.
    #[arg(long, value_parser = ["etcd", "siltstone"])]
    pub(crate) only: Option<String>,

    /// The etcd binary. Default: built by bench/peers/bench-etcd.sh.
    #[arg(long)]
    pub(crate) etcd: Option<PathBuf>,

    /// The `siltstone` binary. Default: the one next to this binary.
    #[arg(long)]
    pub(crate) siltstone: Option<PathBuf>,

    /// A directory on the disk to measure. A temporary subdirectory is created in it and removed at the end.
    #[arg(long, default_value = "target")]
    pub(crate) dir: PathBuf,
}

impl Args {
    /// The systems, in the order in which they are measured.
    pub(crate) fn systems(&self) -> Vec<System> {
        let all = [System::Etcd, System::Siltstone];
        all.into_iter().filter(|system| self.only.as_deref().is_none_or(|only| only == system.name())).collect()
    }

    /// The closed loop's load.
    pub(crate) fn closed(&self, writers: usize, is_spread: bool) -> Load {
        let (warm_up, window) = (Duration::from_secs_f64(self.warm_up_s), Duration::from_secs_f64(self.window_s));
        Load { writers, processes: self.processes, is_spread, warm_up, window, rate: None }
    }

    /// The open loop's load at `rate` writes per second.
    pub(crate) fn open(&self, writers: usize, rate: f64) -> Load {
        Load { window: Duration::from_secs_f64(self.open_window_s), rate: Some(rate), ..self.closed(writers, false) }
    }
}
