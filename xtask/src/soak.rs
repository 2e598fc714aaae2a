//! `cargo xtask soak`: long-running versions of tests in `cargo xtask test`.
//!
//! Each soak is a cargo command plus an environment variable that sets its length, so it can be repeated by
//! hand with the command that it prints.

use crate::old_binary;
use crate::steps::{self, cargo, cargo_of_simulation};
use anyhow::{Result, bail};
use std::collections::BTreeMap;

struct Soak {
    name: &'static str,
    about: &'static str,
    kind: SoakKind,
    /// Additional cargo arguments.
    arguments: &'static [&'static str],
    /// The environment variable that sets the length, and its default value.
    variable: (&'static str, &'static str),
}

enum SoakKind {
    /// `cargo test --release`.
    Test,
    /// The same, after building the `siltstone` binary unless `SILTSTONE_PROGRAM` is set.
    TestWithBinary,
    /// `cargo test --release`, after building the binary of an earlier release unless `SILTSTONE_OLD_PROGRAM`
    /// is set.
    TestWithOldBinary(&'static str),
    /// `cargo test --release`, after building both of these binaries.
    TestWithBothBinaries(&'static str),
    /// A script with its arguments.
    Script,
    /// `cargo run --release`, in the simulation's workspace.
    Simulate,
}

const SOAKS: &[Soak] = &[
    Soak {
        name: "properties",
        about: "all property tests, with many cases each, and with overflow checks and debug assertions",
        kind: SoakKind::Test,
        arguments: &[
            "--config=profile.release.overflow-checks=true",
            "--config=profile.release.debug-assertions=true",
            // Benchmarks use the binary in target/release, which must not have these checks.
            "--target-dir=target/properties",
            "--workspace",
            "--lib",
            "--tests",
        ],
        variable: ("PROPTEST_CASES", "20000"),
    },
    Soak {
        name: "plans",
        about: "compares random queries on random entries with a brute-force evaluator, across segments, \
                threads and peers",
        kind: SoakKind::Test,
        arguments: &["--package", "siltstone-node", "--test", "integration", "plans::"],
        variable: ("SILTSTONE_PLAN_SEEDS", "500"),
    },
    Soak {
        name: "duckdb",
        about: "compares every stage and function with DuckDB, on the real lines in ../shared or \
                SILTSTONE_SHARED",
        kind: SoakKind::Script,
        arguments: &["xtask/scripts/duckdb.sh"],
        variable: ("SILTSTONE_DUCKDB_ROUNDS", "3"),
    },
    Soak {
        name: "isolation",
        about: "checks that random queries through every API reveal nothing outside the caller's scope",
        kind: SoakKind::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "isolation::", "--", "--nocapture"],
        variable: ("SILTSTONE_ISOLATION_QUERIES", "1000000"),
    },
    Soak {
        name: "rolling-upgrade",
        about: "compares the results of old and new indexers in one cluster while they are replaced one by \
                one",
        kind: SoakKind::TestWithOldBinary("38cc4de5"),
        arguments: &[
            "--package",
            "siltstone",
            "--test",
            "integration",
            "rolling_upgrade::",
            "--",
            "--ignored",
            "--nocapture",
        ],
        variable: ("SILTSTONE_UPGRADE_ROUNDS", "10"),
    },
    Soak {
        name: "kill",
        about: "kills servers while clients write and count entries",
        kind: SoakKind::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "kill::", "--", "--nocapture"],
        variable: ("SILTSTONE_KILL_LIVES", "1000"),
    },
    Soak {
        name: "index-kills",
        about: "kills servers while they build and upload vector indexes",
        kind: SoakKind::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "index_kills::", "--", "--nocapture"],
        variable: ("SILTSTONE_INDEX_LIVES", "24"),
    },
    Soak {
        name: "memory",
        about: "measures the peak memory of a large import",
        kind: SoakKind::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "memory::", "--", "--nocapture"],
        variable: ("SILTSTONE_MEMORY_LINES", "1000000"),
    },
    Soak {
        name: "small",
        about: "continuous writes and queries against a server with 384 MiB of memory",
        kind: SoakKind::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "small::", "--", "--nocapture"],
        variable: ("SILTSTONE_SMALL_SECONDS", "60"),
    },
    Soak {
        name: "overload",
        about: "oversized requests, a purge and stalled exports at once, on servers with 512 MiB of memory",
        kind: SoakKind::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "overload::", "--", "--nocapture"],
        variable: ("SILTSTONE_OVERLOAD_LINES", "1500000"),
    },
    Soak {
        name: "large-index",
        about: "exact answers from a server with 128 MiB of memory on an index of four times that size",
        kind: SoakKind::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "large_index::", "--", "--nocapture"],
        variable: ("SILTSTONE_LARGE_INDEX_LINES", "1000000"),
    },
    Soak {
        name: "s3-outage",
        about: "writes and queries during two S3 outages of the given length",
        kind: SoakKind::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "s3_faults::", "--", "--nocapture"],
        variable: ("SILTSTONE_OUTAGE_SECONDS", "30"),
    },
    Soak {
        name: "cloud-stores",
        about: "the store's conformance suite and a server on the GCS and Azure emulators",
        kind: SoakKind::Test,
        arguments: &[
            "--package",
            "siltstone",
            "--test",
            "integration",
            "cloud_stores::",
            "--",
            "--ignored",
            "--nocapture",
        ],
        variable: ("SILTSTONE_CLOUD_ROUNDS", "1"),
    },
    Soak {
        name: "real",
        about: "all tests on the full real log samples in ../shared or SILTSTONE_SHARED",
        kind: SoakKind::Test,
        arguments: &["--workspace", "--lib", "--tests", "real_", "--", "--include-ignored", "--nocapture"],
        variable: ("SILTSTONE_REAL_LINES", "1000000"),
    },
    Soak {
        name: "changes",
        about: "measures how often change detection ranks an incident in its top three, on generated days \
                of logs",
        kind: SoakKind::Test,
        arguments: &[
            "--package",
            "siltstone",
            "--test",
            "integration",
            "changes::each_incident",
            "--",
            "--nocapture",
        ],
        variable: ("SILTSTONE_CHANGES_DAYS", "20"),
    },
    Soak {
        name: "suspects",
        about: "measures how often the cause is among the first suspects, on injected faults and generated \
                days, and counts false alarms",
        kind: SoakKind::Test,
        arguments: &[
            "--package",
            "siltstone",
            "--test",
            "integration",
            "suspects_soak::accuracy",
            "--",
            "--ignored",
            "--nocapture",
        ],
        variable: ("SILTSTONE_CHANGES_DAYS", "20"),
    },
    Soak {
        name: "alerts",
        about: "counts false alerts in a generated week, and measures the CPU time of 1,000 rules",
        kind: SoakKind::Test,
        arguments: &[
            "--package",
            "siltstone",
            "--test",
            "integration",
            "suspects_soak::alerts",
            "--",
            "--ignored",
            "--nocapture",
        ],
        variable: ("SILTSTONE_ALERTS_SEED", "4000"),
    },
    Soak {
        name: "changes-speed",
        about: "measures the time for an hour's changes and suspects",
        kind: SoakKind::Test,
        arguments: &[
            "--package",
            "siltstone",
            "--test",
            "integration",
            "suspects_soak::speed",
            "--",
            "--ignored",
            "--nocapture",
        ],
        variable: ("SILTSTONE_CHANGES_LINES", "10000000"),
    },
    Soak {
        name: "power",
        about: "power loss, disk errors and full disks",
        kind: SoakKind::Test,
        arguments: &[
            "--package",
            "siltstone-node",
            "--test",
            "integration",
            "crash::power::",
            "--",
            "--nocapture",
        ],
        variable: ("SILTSTONE_POWER_LIVES", "1000"),
    },
    Soak {
        name: "faults",
        about: "failed, lost and delayed calls from indexers to the metadata group and the object store",
        kind: SoakKind::Test,
        arguments: &[
            "--package",
            "siltstone-node",
            "--test",
            "integration",
            "crash::faults::",
            "--",
            "--nocapture",
        ],
        variable: ("SILTSTONE_FAULTS_LIVES", "5000"),
    },
    Soak {
        name: "wal",
        about: "power loss, I/O errors and bit flips at every position of the write-ahead log",
        kind: SoakKind::Test,
        arguments: &["--package", "siltstone-wal", "--tests"],
        variable: ("SILTSTONE_WAL_ROUNDS", "200"),
    },
    Soak {
        name: "sim",
        about: "the deterministic simulation of the metadata group, with random faults and every named \
                scenario",
        kind: SoakKind::Simulate,
        arguments: &["--case", "all"],
        variable: ("SILTSTONE_SIM_SEEDS", "5000"),
    },
    Soak {
        name: "slow-disk",
        about: "checks that 100 ms disk syncs on the leader, then on each follower, cause no election",
        kind: SoakKind::Test,
        arguments: &[
            "--package",
            "siltstone",
            "--test",
            "integration",
            "metadata::processes::no_election",
            "--",
            "--nocapture",
        ],
        variable: ("SILTSTONE_SLOW_DISK_SECONDS", "600"),
    },
    Soak {
        name: "kubernetes",
        about: "scales and restores a cluster on real nodes, and fails its pods, volumes, nodes, object \
                store, operator and API server",
        kind: SoakKind::TestWithBinary,
        arguments: &["--package", "siltstone-operator", "--test", "kubernetes"],
        variable: ("SILTSTONE_KUBERNETES_SEED", "1"),
    },
    Soak {
        name: "chaos",
        about: "compares three indexers on real nodes with an oracle while pods, nodes and the object store \
                fail at random",
        kind: SoakKind::TestWithBinary,
        arguments: &["--package", "siltstone-operator", "--test", "kubernetes"],
        variable: ("SILTSTONE_CHAOS_HOURS", "2"),
    },
    Soak {
        name: "kubernetes-upgrade",
        about: "upgrades the chart and the image of 38cc4de5 on real nodes under load",
        kind: SoakKind::TestWithBothBinaries("38cc4de5"),
        arguments: &["--package", "siltstone-operator", "--test", "kubernetes"],
        variable: ("SILTSTONE_UPGRADE_SECONDS", "90"),
    },
    Soak {
        name: "kubernetes-restore",
        about: "destroys the Kubernetes cluster under load, and restores from the bucket into a new one",
        kind: SoakKind::TestWithBinary,
        arguments: &["--package", "siltstone-operator", "--test", "kubernetes"],
        variable: ("SILTSTONE_RESTORES", "10"),
    },
    Soak {
        name: "ingest-rules",
        about: "compares the CPU time of ingest with ten rules and without",
        kind: SoakKind::Test,
        arguments: &[
            "--package",
            "siltstone",
            "--test",
            "integration",
            "ingest_rules::cost",
            "--",
            "--ignored",
            "--nocapture",
        ],
        variable: ("SILTSTONE_RULES_LINES", "2000000"),
    },
    Soak {
        name: "kubernetes-upgrade-475c973",
        about: "upgrades the chart and the image of 475c973 on real nodes under load",
        kind: SoakKind::TestWithBothBinaries("475c973"),
        arguments: &["--package", "siltstone-operator", "--test", "kubernetes"],
        variable: ("SILTSTONE_UPGRADE_SECONDS", "90"),
    },
    Soak {
        name: "aarch64",
        about: "cross-compiles the binary for aarch64, and queries it under qemu-user",
        kind: SoakKind::Script,
        arguments: &["xtask/scripts/aarch64.sh"],
        variable: ("SILTSTONE_AARCH64_PROFILE", "release"),
    },
];

/// Soak-specific options: the soak, the flag, and the variable that the flag sets.
const OPTIONS: &[(&str, &str, &str)] = &[
    ("properties", "--seed", "PROPTEST_RNG_SEED"),
    ("plans", "--seed", "SILTSTONE_PLAN_SEED"),
    ("isolation", "--seed", "SILTSTONE_ISOLATION_SEED"),
    ("kubernetes", "--parts", "SILTSTONE_KUBERNETES_PARTS"),
    ("kubernetes", "--seed", "SILTSTONE_KUBERNETES_SEED"),
    ("chaos", "--hours", "SILTSTONE_CHAOS_HOURS"),
    ("chaos", "--disk-gib", "SILTSTONE_CHAOS_DISK_GIB"),
    ("chaos", "--progress", "SILTSTONE_CHAOS_PROGRESS"),
    ("chaos", "--seed", "SILTSTONE_KUBERNETES_SEED"),
];

impl Soak {
    /// The flags of this soak and their variables.
    fn options(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        OPTIONS.iter().filter(|(soak, ..)| *soak == self.name).map(|(_, flag, variable)| (*flag, *variable))
    }

    /// The environment variables for the given arguments.
    fn variables<'a>(&self, arguments: &[&'a str]) -> Result<BTreeMap<&'static str, &'a str>> {
        let mut variables = BTreeMap::from([self.variable]);
        for pair in arguments.chunks(2) {
            let option = self.options().find(|(flag, _)| *flag == pair[0]);
            match (pair, option) {
                ([_, value], Some((_, variable))) => variables.insert(variable, *value),
                ([count] | ["--rounds", count], None) if !count.starts_with('-') => {
                    variables.insert(self.variable.0, *count)
                }
                _ => bail!(
                    "soak {} does not accept {:?}; run `cargo xtask soak` to list its options",
                    self.name,
                    pair.join(" ")
                ),
            };
        }
        Ok(variables)
    }
}

/// Runs the named soak with an optional count or options. Without a name, lists all soaks.
pub(crate) fn run(arguments: &[&str]) -> Result<()> {
    let [name, arguments @ ..] = arguments else {
        for soak in SOAKS {
            let flags = soak.options().flat_map(|(flag, _)| ["; ", flag]).collect::<String>();
            println!(
                "{:<18} {} ({}, default {}{flags})",
                soak.name, soak.about, soak.variable.0, soak.variable.1
            );
        }
        return Ok(());
    };
    let Some(soak) = SOAKS.iter().find(|soak| soak.name == *name) else {
        bail!("unknown soak {name:?}; run `cargo xtask soak` for a list");
    };
    let variables = soak.variables(arguments)?;
    let environment =
        variables.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ");
    let shown = soak.arguments.join(" ");
    let mut command = match soak.kind {
        SoakKind::Test
        | SoakKind::TestWithBinary
        | SoakKind::TestWithOldBinary(_)
        | SoakKind::TestWithBothBinaries(_) => {
            if matches!(soak.kind, SoakKind::TestWithBinary | SoakKind::TestWithBothBinaries(_))
                && std::env::var_os("SILTSTONE_PROGRAM").is_none()
            {
                steps::run(cargo(&["build", "--release", "--locked", "--package", "siltstone"]))?;
            }
            let mut command = cargo(&["test", "--release", "--locked"]);
            if let SoakKind::TestWithOldBinary(commit) | SoakKind::TestWithBothBinaries(commit) = soak.kind {
                let old = old_binary::find_or_build(commit)?;
                print!("SILTSTONE_OLD_PROGRAM={} ", old.display());
                command.env("SILTSTONE_OLD_PROGRAM", old).env("SILTSTONE_OLD_COMMIT", commit);
            }
            println!("{environment} cargo test --release {shown}");
            command
        }
        SoakKind::Script => {
            println!("{environment} bash {shown}");
            steps::command("bash", &[])
        }
        SoakKind::Simulate => {
            println!("cd metadata/sim && {environment} cargo run --release -- {shown}");
            cargo_of_simulation(&["run", "--release", "--locked", "--"])
        }
    };
    command.args(soak.arguments).envs(variables);
    steps::run(command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_soak_takes_a_count_and_its_own_options() {
        let chaos = SOAKS.iter().find(|soak| soak.name == "chaos").unwrap();
        let values = |arguments: &[&'static str]| {
            chaos.variables(arguments).ok().map(|variables| variables.into_values().collect::<Vec<_>>())
        };
        assert_eq!(
            [values(&[]), values(&["3"]), values(&["--rounds", "4"])],
            [Some(vec!["2"]), Some(vec!["3"]), Some(vec!["4"])]
        );
        assert_eq!(values(&["--seed", "7", "--hours", "0.5"]), Some(vec!["0.5", "7"]));
        assert_eq!(
            [values(&["--hours"]), values(&["--parts", "rest"]), values(&["--help"])],
            [None, None, None]
        );
    }
}
