//! Dependency rules. `deny.toml` restricts third-party crates; this file defines the layering of the
//! workspace's crates.

use super::{Problem, Tree};
use serde_json::Value;
use std::collections::BTreeMap;

/// The services, by top-level directory. Each runs in its own pods, so none is a library for another: they
/// interact through clients and stored formats. (`embedder` contains only the models, which any service may
/// use.)
const SERVICES: [&str; 3] = ["metadata", "indexer", "operator"];

/// Directories of the crates that assemble services. Services must not depend on them.
const ASSEMBLIES: [&str; 2] = ["node", "cli"];

/// The directory of the shared crates.
const SHARED: &str = "crates";

/// The crates of a service that other services may use: its clients, the interfaces that it requires, and its
/// shared state.
const CLIENTS: [&str; 5] = [
    "siltstone-access",
    "siltstone-client",
    "siltstone-machine",
    "siltstone-metadata-client",
    "siltstone-metadata-publish",
];

/// Pure or blocking crates: the caller chooses the thread.
const SYNC_CRATES: [&str; 13] = [
    "siltstone-core",
    "siltstone-cost",
    "siltstone-disk",
    "siltstone-embedder",
    "siltstone-format",
    "siltstone-import",
    "siltstone-loggen",
    "siltstone-logql",
    "siltstone-query",
    "siltstone-rules",
    "siltstone-segment",
    "siltstone-vector",
    "siltstone-wal",
];

/// A crate and its direct dependencies, by kind: normal, build or dev.
struct Package {
    name: String,
    manifest: String,
    is_ours: bool,
    needs: Vec<(String, Vec<Kind>)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Normal,
    Build,
    Dev,
}

pub(super) fn check(tree: &Tree) -> Vec<Problem> {
    let packages = packages(&tree.metadata);
    let mut problems = check_order(&packages);
    problems.extend(check_bans(&packages, &tree.deny));
    problems
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The packages of the resolved graph.
fn packages(metadata: &Value) -> Vec<Package> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let by_id: BTreeMap<String, &Value> =
        list(&metadata["packages"]).iter().map(|package| (text(&package["id"]), package)).collect();
    let root = text(&metadata["workspace_root"]);
    let kind = |kind: &Value| match kind["kind"].as_str() {
        Some("build") => Kind::Build,
        Some("dev") => Kind::Dev,
        _ => Kind::Normal,
    };
    let package = |node: &Value| {
        let package = by_id.get(&text(&node["id"]))?;
        let manifest = text(&package["manifest_path"]);
        let needs = list(&node["deps"]).iter().filter_map(|need| {
            let name = text(&by_id.get(&text(&need["pkg"]))?["name"]);
            Some((name, list(&need["dep_kinds"]).iter().map(kind).collect()))
        });
        Some(Package {
            name: text(&package["name"]),
            is_ours: package["source"].is_null(),
            manifest: manifest
                .strip_prefix(&root)
                .map_or(manifest.clone(), |path| path.trim_start_matches('/').to_owned()),
            needs: needs.collect(),
        })
    };
    list(&metadata["resolve"]["nodes"]).iter().filter_map(package).collect()
}

/// Checks the dependencies between workspace crates.
fn check_order(packages: &[Package]) -> Vec<Problem> {
    let manifest_of: BTreeMap<&str, &str> = packages
        .iter()
        .filter(|package| package.is_ours)
        .map(|package| (package.name.as_str(), package.manifest.as_str()))
        .collect();
    let mut problems = Vec::new();
    for package in packages.iter().filter(|package| package.is_ours) {
        let mut problem = |what: String| problems.push(Problem::new(&package.manifest, 0, what));
        for (need, kinds) in &package.needs {
            // Tests may combine crates across layers.
            if kinds.iter().all(|kind| *kind == Kind::Dev) {
                continue;
            }
            if need == "tokio" && SYNC_CRATES.contains(&package.name.as_str()) {
                problem("a synchronous crate depends on tokio".to_owned());
            }
            let Some(manifest) = manifest_of.get(need.as_str()) else { continue };
            let directory = directory_in(manifest);
            let (own, is_client) = (directory_in(&package.manifest), CLIENTS.contains(&need.as_str()));
            if SERVICES.contains(&own) && own != directory && !is_client {
                if SERVICES.contains(&directory) {
                    problem(format!("a service depends on {need} of another service: use its client crate"));
                } else if ASSEMBLIES.contains(&directory) {
                    problem(format!("a service depends on {need}, which assembles services"));
                }
            }
            if CLIENTS.contains(&package.name.as_str()) && directory != SHARED && !is_client {
                problem(format!(
                    "a client depends on {need}: every caller of the service would have to build it"
                ));
            }
            if manifest.strip_suffix("Cargo.toml").is_some_and(|parent| package.manifest.starts_with(parent))
            {
                problem(format!("a crate depends on {need}, whose directory contains it"));
            }
            if own == SHARED && directory != SHARED {
                problem(format!("a shared crate depends on {need}, which is in a higher layer"));
            }
        }
    }
    problems
}

/// The top-level directory that contains a crate.
fn directory_in(manifest: &str) -> &str {
    manifest.split('/').next().unwrap_or_default()
}

/// Checks third-party crates against the bans in `deny.toml`.
fn check_bans(packages: &[Package], deny: &toml::Table) -> Vec<Problem> {
    let mut problems = Vec::new();
    let bans = deny.get("bans").and_then(|bans| bans.get("deny")).and_then(toml::Value::as_array);
    for ban in bans.into_iter().flatten() {
        let text = |key: &str| ban.get(key).and_then(toml::Value::as_str).unwrap_or_default();
        let (banned, reason) = (text("crate"), text("reason"));
        if banned.is_empty() || reason.is_empty() {
            problems.push(Problem::new("deny.toml", 0, format!("a ban needs a crate and a reason: {ban:?}")));
            continue;
        }
        let wrappers = ban.get("wrappers").and_then(toml::Value::as_array);
        let may = |name: &str| {
            wrappers.is_some_and(|wrappers| wrappers.iter().any(|wrapper| wrapper.as_str() == Some(name)))
        };
        for package in packages
            .iter()
            .filter(|package| package.needs.iter().any(|(need, _)| need == banned) && !may(&package.name))
        {
            problems.push(Problem::new(
                "deny.toml",
                0,
                format!("{} depends on {banned}: {reason}", package.name),
            ));
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(name: &str, manifest: &str, needs: &[(&str, Kind)]) -> Package {
        let needs = needs.iter().map(|(need, kind)| ((*need).to_owned(), vec![*kind])).collect();
        Package { name: name.to_owned(), manifest: manifest.to_owned(), is_ours: !manifest.is_empty(), needs }
    }

    #[test]
    fn layering_is_enforced() {
        let packages = [
            package(
                "siltstone-core",
                "crates/core/Cargo.toml",
                &[("tokio", Kind::Dev), ("siltstone-api", Kind::Dev)],
            ),
            package(
                "siltstone-api",
                "indexer/api/Cargo.toml",
                &[("siltstone-metadata-client", Kind::Normal), ("siltstone-raft", Kind::Dev)],
            ),
            package("siltstone-raft", "metadata/raft/Cargo.toml", &[("siltstone-core", Kind::Normal)]),
            package(
                "siltstone-metadata-client",
                "metadata/client/Cargo.toml",
                &[("siltstone-core", Kind::Normal)],
            ),
            package("siltstone-operator", "operator/Cargo.toml", &[("siltstone-client", Kind::Normal)]),
            package(
                "siltstone-client",
                "indexer/client/Cargo.toml",
                &[("siltstone-core", Kind::Normal), ("tokio", Kind::Normal)],
            ),
            package(
                "siltstone-node",
                "node/Cargo.toml",
                &[("siltstone-api", Kind::Normal), ("siltstone-raft", Kind::Normal)],
            ),
        ];
        assert_eq!(check_order(&packages), Vec::new());
        let packages = [
            package(
                "siltstone-core",
                "crates/core/Cargo.toml",
                &[("tokio", Kind::Normal), ("siltstone-api", Kind::Build)],
            ),
            package(
                "siltstone-api",
                "indexer/api/Cargo.toml",
                &[("siltstone-raft", Kind::Normal), ("siltstone-node", Kind::Normal)],
            ),
            package("siltstone-client", "indexer/client/Cargo.toml", &[("siltstone-api", Kind::Normal)]),
            package("siltstone-raft", "metadata/raft/Cargo.toml", &[]),
            package("siltstone-node", "node/Cargo.toml", &[]),
            package("siltstone-crash", "node/crash/Cargo.toml", &[("siltstone-node", Kind::Normal)]),
        ];
        assert_eq!(check_order(&packages).len(), 6);
    }

    #[test]
    fn bans_apply_except_to_wrappers() {
        let deny: toml::Table = "[bans]\ndeny = [{ crate = \"a\", wrappers = [\"w\"], reason = \"r\" }, { \
                                 crate = \"b\", reason = \"r\" }]"
            .parse()
            .unwrap();
        assert_eq!(
            check_bans(
                &[package("w", "", &[("a", Kind::Normal)]), package("x", "", &[("c", Kind::Normal)])],
                &deny
            ),
            Vec::new()
        );
        let found = check_bans(
            &[package("w", "", &[("b", Kind::Normal)]), package("x", "", &[("a", Kind::Dev)])],
            &deny,
        );
        assert_eq!(
            found.iter().map(|problem| problem.what.as_str()).collect::<Vec<_>>(),
            ["x depends on a: r", "w depends on b: r"]
        );
        let unreasoned: toml::Table = "[bans]\ndeny = [{ crate = \"a\" }]".parse().unwrap();
        assert_eq!(check_bans(&[], &unreasoned).len(), 1);
    }

    #[test]
    fn packages_are_read_from_cargo_metadata() {
        let metadata = serde_json::json!({
            "workspace_root": "/r",
            "packages": [
                {"id": "1", "name": "a", "source": null, "manifest_path": "/r/a/Cargo.toml"},
                {"id": "2", "name": "b", "source": "registry", "manifest_path": "/c/b/Cargo.toml"},
                {"id": "3", "name": "unused", "source": "registry", "manifest_path": "/c/c/Cargo.toml"},
            ],
            "resolve": {"nodes": [
                {"id": "1", "deps": [{"pkg": "2", "dep_kinds": [{"kind": null}, {"kind": "dev"}]}]},
                {"id": "2", "deps": []},
            ]},
        });
        let packages = packages(&metadata);
        assert_eq!(packages.len(), 2);
        assert_eq!(
            (packages[0].manifest.as_str(), packages[0].is_ours, packages[1].is_ours),
            ("a/Cargo.toml", true, false)
        );
        assert_eq!(packages[0].needs, [("b".to_owned(), vec![Kind::Normal, Kind::Dev])]);
    }
}
