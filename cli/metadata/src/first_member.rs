//! Code shared by restore and recover: starting a new incarnation and creating its first member's data
//! directory.

use crate::args::FirstMemberArgs;
use crate::error::CommandError;
use siltstone_disk::{Disk, RealDisk, create_dir_durable, lock_dir};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_publish::StoreClaim;
use siltstone_node::member::MemberError;
use siltstone_raft::Machine;
use siltstone_raft::{DirectoryBuilder, FirstMember, earlier_attempt};
use siltstone_store::{ObjectStore, ObjectStoreConfig, StoreOptions};
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

/// Returns a random number that is unique in practice.
pub(crate) fn random() -> u64 {
    RandomState::new().build_hasher().finish()
}

/// Opens an existing object store.
pub(crate) async fn open_store(text: &str) -> Result<Arc<dyn ObjectStore>, CommandError> {
    let config: ObjectStoreConfig = text.parse()?;
    // Opening a directory store creates it, so a mistyped path would look like an unused store.
    if let ObjectStoreConfig::Directory { path } = &config
        && !path.try_exists().map_err(|source| CommandError::StoreDirectory { path: path.clone(), source })?
    {
        return Err(CommandError::NoStore { place: path.display().to_string(), what: "no such directory" });
    }
    Ok(config.open(&StoreOptions::new(random())).await?)
}

/// Creates the first member's directory for the next incarnation, and claims that incarnation. `claim`
/// receives the attempt number. It is called last, when little can still fail, because it supersedes the
/// previous incarnation. A failed attempt is retried with the same directory.
pub(crate) async fn begin<F>(
    mut machine: Machine,
    member: &FirstMemberArgs,
    (next, term): (StoreClaim, u64),
    dir: &Path,
    claim: F,
    out: &mut (dyn Write + Send),
) -> Result<(), CommandError>
where
    F: AsyncFnOnce(u64) -> Result<(), CommandError>,
{
    machine.begin_life(next.incarnation, next.life)?;
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    earlier_attempt(disk.as_ref(), dir)?;
    create_dir_durable(disk.as_ref(), dir)
        .map_err(|source| MemberError::Data { path: dir.to_owned(), source })?;
    let _lock = lock_dir(dir).map_err(MemberError::from)?;
    let attempt = DirectoryBuilder::begin(disk, dir, random().max(1))?;
    let FirstMemberArgs { id, address } = member;
    attempt.fill(
        &FirstMember { node_id: *id, address: address.clone(), directory: random().max(1), term },
        &machine,
    )?;
    claim(attempt.number()).await?;
    attempt.finish()?;
    writeln!(
        out,
        "created incarnation number {} of the group, with ID {:016x}",
        next.life, next.incarnation.0
    )?;
    let shown = dir.display();
    // A member must listen on a local address, whatever name it advertises.
    let port = address.rsplit_once(':').map_or("7401", |(_, port)| port);
    let listen = address
        .parse::<SocketAddr>()
        .map_or_else(|_| format!("0.0.0.0:{port}"), |address| address.to_string());
    writeln!(out, "{shown} is now the data directory of member {id}, the group's only member. Next steps:")?;
    writeln!(out, "  siltstone metadata serve --id {id} --data {shown} --listen {listen}")?;
    writeln!(
        out,
        "  siltstone metadata serve --id OTHER --data DIR --listen ADDR --join      # for two more members, \
         on empty directories"
    )?;
    writeln!(out, "  siltstone metadata members add --id OTHER --address ADDR --group {address}")?;
    writeln!(out, "  siltstone metadata members vote {id} OTHER OTHER --group {address}")?;
    writeln!(out, "The old members' directories are obsolete: never start a member on them again.")?;
    Ok(out.flush()?)
}

/// Summarizes a manifest in one line.
pub(crate) fn describe(manifest: &Manifest, now_ms: i64) -> String {
    format!(
        "log position {} of incarnation {:016x} (number {}), last changed {}: {} namespaces, {} rows, {} \
         batches, {} objects, {} settings",
        manifest.version,
        manifest.incarnation.0,
        manifest.lives.number(),
        ago(now_ms - manifest.state_time_ms),
        manifest.namespaces.size(),
        manifest.totals.rows,
        manifest.batches.size(),
        manifest.objects.size() - manifest.retired_objects.size(),
        manifest.settings.size(),
    )
}

/// Formats an age in the largest unit that gives a value of at least 2.
pub(crate) fn ago(ms: i64) -> String {
    let units =
        [(86_400_000, "days"), (3_600_000, "hours"), (60_000, "minutes"), (1_000, "seconds"), (1, "ms")];
    match units.iter().find(|(unit, _)| ms >= 2 * unit) {
        Some((unit, name)) => format!("{} {name} ago", ms / unit),
        None => "just now".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::ago;

    #[test]
    fn age_uses_largest_unit_with_at_least_two() {
        let texts = [-5_000, 1, 1_999, 2_000, 119_999, 120_000, 7_199_999, 7_200_000, 172_800_000].map(ago);
        let wanted = [
            "just now",
            "just now",
            "1999 ms ago",
            "2 seconds ago",
            "119 seconds ago",
            "2 minutes ago",
            "119 minutes ago",
            "2 hours ago",
            "2 days ago",
        ];
        assert_eq!(texts, wanted);
    }
}
