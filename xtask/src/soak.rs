//! `cargo xtask soak`: the long versions of tests that have a short version in `cargo xtask test`.
//!
//! A soak is a row of the table below: what runs, and what makes it long. Tests and programs read the number from the environment themselves, so
//! that a soak can be repeated by hand with the command that it prints.

use crate::steps::{self, cargo, cargo_of_simulation};
use anyhow::{Result, bail};
use std::collections::BTreeMap;

struct Soak {
    name: &'static str,
    about: &'static str,
    /// What cargo is asked to do.
    what: What,
    /// What stands behind that.
    arguments: &'static [&'static str],
    /// The variable that makes it long, and its value unless the command line has another.
    variable: (&'static str, &'static str),
}

enum What {
    /// `cargo test --release`.
    Test,
    /// The same, of the program `siltstone`, which is compiled before unless `SILTSTONE_PROGRAM` names one.
    TestProgram,
    /// `cargo run --release`, in the simulation's workspace.
    Simulate,
}

const SOAKS: &[Soak] = &[
    Soak {
        name: "properties",
        about: "every property test of the workspace, with many cases each",
        what: What::Test,
        arguments: &["--workspace", "--lib", "--tests"],
        variable: ("PROPTEST_CASES", "20000"),
    },
    Soak {
        name: "kill",
        about: "server processes that are killed while clients write and readers count",
        what: What::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "kill::", "--", "--nocapture"],
        variable: ("SILTSTONE_KILL_LIVES", "1000"),
    },
    Soak {
        name: "index-kills",
        about: "server processes that are killed while indexes over vectors are built and put on the store",
        what: What::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "index_kills::", "--", "--nocapture"],
        variable: ("SILTSTONE_INDEX_LIVES", "24"),
    },
    Soak {
        name: "memory",
        about: "the peak memory of importing a large file",
        what: What::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "memory::", "--", "--nocapture"],
        variable: ("SILTSTONE_MEMORY_LINES", "1000000"),
    },
    Soak {
        name: "small",
        about: "a server with 384 MiB of memory that is written to and asked without a pause, for so many seconds",
        what: What::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "small::", "--", "--nocapture"],
        variable: ("SILTSTONE_SMALL_SECONDS", "60"),
    },
    Soak {
        name: "s3-outage",
        about: "a server that is written to and asked while S3 is gone, twice for so many seconds",
        what: What::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "s3_faults::", "--", "--nocapture"],
        variable: ("SILTSTONE_OUTAGE_SECONDS", "30"),
    },
    Soak {
        name: "real",
        about: "every test of real lines, on all of them: they lie beside the repository, or where SILTSTONE_SHARED says",
        what: What::Test,
        arguments: &["--workspace", "--lib", "--tests", "real_", "--", "--nocapture"],
        variable: ("SILTSTONE_REAL_LINES", "1000000"),
    },
    Soak {
        name: "changes",
        about: "how often \"what changed?\" has an incident among its first three answers, over so many generated days",
        what: What::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "changes::each_incident", "--", "--nocapture"],
        variable: ("SILTSTONE_CHANGES_DAYS", "20"),
    },
    Soak {
        name: "power",
        about: "nodes whose disk loses its power, fails or is full",
        what: What::Test,
        arguments: &["--package", "siltstone-crash", "--test", "integration", "power::", "--", "--nocapture"],
        variable: ("SILTSTONE_POWER_LIVES", "1000"),
    },
    Soak {
        name: "faults",
        about: "indexers whose calls to the group and the store fail, are lost or come late",
        what: What::Test,
        arguments: &["--package", "siltstone-crash", "--test", "integration", "faults::", "--", "--nocapture"],
        variable: ("SILTSTONE_FAULTS_LIVES", "5000"),
    },
    Soak {
        name: "wal",
        about: "logs that lose power, meet an error or a flipped bit at every place",
        what: What::Test,
        arguments: &["--package", "siltstone-wal", "--tests"],
        variable: ("SILTSTONE_WAL_ROUNDS", "200"),
    },
    Soak {
        name: "sim",
        about: "the metadata group in the seeded simulation, under faults by chance and in each named case",
        what: What::Simulate,
        arguments: &["--case", "all"],
        variable: ("SILTSTONE_SIM_SEEDS", "5000"),
    },
    Soak {
        name: "slow-disk",
        about: "three metadata members as processes, the disk of the leader and then of each follower at 100 ms a sync: no election, for so many seconds each",
        what: What::Test,
        arguments: &["--package", "siltstone", "--test", "integration", "metadata::processes::no_election", "--", "--nocapture"],
        variable: ("SILTSTONE_SLOW_DISK_SECONDS", "600"),
    },
    Soak {
        name: "kubernetes",
        about: "a cluster on real nodes that grows, shrinks, is restored, and loses pods, volumes, nodes, its store, operator and API server",
        what: What::TestProgram,
        arguments: &["--package", "siltstone-operator", "--test", "kubernetes"],
        variable: ("SILTSTONE_KUBERNETES_SEED", "1"),
    },
    Soak {
        name: "chaos",
        about: "three indexers on real nodes beside an oracle, while pods, nodes and the object store fail at random",
        what: What::TestProgram,
        arguments: &["--package", "siltstone-operator", "--test", "kubernetes"],
        variable: ("SILTSTONE_CHAOS_HOURS", "2"),
    },
];

/// Options of single soaks: the soak, the flag, and the variable that it sets.
const OPTIONS: &[(&str, &str, &str)] = &[
    ("kubernetes", "--parts", "SILTSTONE_KUBERNETES_PARTS"),
    ("kubernetes", "--seed", "SILTSTONE_KUBERNETES_SEED"),
    ("chaos", "--hours", "SILTSTONE_CHAOS_HOURS"),
    ("chaos", "--seed", "SILTSTONE_KUBERNETES_SEED"),
];

impl Soak {
    /// Its flags, each with its variable.
    fn options(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        OPTIONS.iter().filter(|(soak, ..)| *soak == self.name).map(|(_, flag, variable)| (*flag, *variable))
    }

    /// The variables that a command line sets.
    fn variables<'a>(&self, arguments: &[&'a str]) -> Result<BTreeMap<&'static str, &'a str>> {
        let mut variables = BTreeMap::from([self.variable]);
        for pair in arguments.chunks(2) {
            let option = self.options().find(|(flag, _)| *flag == pair[0]);
            match (pair, option) {
                ([_, value], Some((_, variable))) => variables.insert(variable, *value),
                ([count] | ["--rounds", count], None) if !count.starts_with('-') => variables.insert(self.variable.0, *count),
                _ => bail!("soak {} does not take {:?}: `cargo xtask soak` lists what it takes", self.name, pair.join(" ")),
            };
        }
        Ok(variables)
    }
}

/// Runs one soak: its name, then perhaps how many rounds or cases, or its options.
pub(crate) fn run(arguments: &[&str]) -> Result<()> {
    let [name, arguments @ ..] = arguments else {
        for soak in SOAKS {
            let flags = soak.options().flat_map(|(flag, _)| ["; ", flag]).collect::<String>();
            println!("{:<12} {} ({}, by default {}{flags})", soak.name, soak.about, soak.variable.0, soak.variable.1);
        }
        return Ok(());
    };
    let Some(soak) = SOAKS.iter().find(|soak| soak.name == *name) else {
        bail!("there is no soak {name:?}: `cargo xtask soak` lists them");
    };
    let variables = soak.variables(arguments)?;
    let environment = variables.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ");
    let shown = soak.arguments.join(" ");
    let mut command = match soak.what {
        What::Test | What::TestProgram => {
            if matches!(soak.what, What::TestProgram) && std::env::var_os("SILTSTONE_PROGRAM").is_none() {
                steps::run(cargo(&["build", "--release", "--locked", "--package", "siltstone"]))?;
            }
            println!("{environment} cargo test --release {shown}");
            cargo(&["test", "--release", "--locked"])
        }
        What::Simulate => {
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
        let values = |arguments: &[&'static str]| chaos.variables(arguments).ok().map(|variables| variables.into_values().collect::<Vec<_>>());
        assert_eq!([values(&[]), values(&["3"]), values(&["--rounds", "4"])], [Some(vec!["2"]), Some(vec!["3"]), Some(vec!["4"])]);
        assert_eq!(values(&["--seed", "7", "--hours", "0.5"]), Some(vec!["0.5", "7"]));
        assert_eq!([values(&["--hours"]), values(&["--parts", "rest"]), values(&["--help"])], [None, None, None]);
    }
}
