//! What restoring and recovering tell of the life that owns the store: whether it may live still, and what is lost when another takes its place.

use crate::metadata::backups::time;
use crate::metadata::error::CommandError;
use crate::metadata::first::ago;
use siltstone_core::Incarnation;
use siltstone_format::manifest::Manifest;
use siltstone_metadata_publish::{Claim, Owner, OwnerError, PublishConfig, find_owner, newest_change};
use siltstone_store::ObjectStore;
use std::io::Write;

/// A group that takes anything in publishes every ten minutes, unless it was told otherwise. Half as long again is no sign of death yet.
const FRESH_MS: i64 = 900_000;

/// The life that owns a store, and the last that the store knows of it.
pub(crate) struct Former {
    pub(crate) owner: Owner,
    place: String,
    /// An earlier attempt at the same directory claimed it, so no member ever ran in this life.
    is_ours: bool,
    /// The position and time of the newest change that it published.
    newest: Option<(u64, i64)>,
}

impl Former {
    pub(crate) async fn look(store: &dyn ObjectStore, earlier_attempt: Option<u64>) -> Result<Self, CommandError> {
        let owner = find_owner(store).await?;
        let is_ours = owner.claim.life > 0 && Some(owner.claimant) == earlier_attempt;
        let newest = newest_change(store, owner.claim.incarnation).await?.map(|(position, at_ms)| (position.0, at_ms));
        Ok(Self { owner, place: store.place(), is_ours, newest })
    }

    /// That it is the one which the operator knows of.
    pub(crate) fn check_known(&self, known: Option<Incarnation>, now_ms: i64) -> Result<(), CommandError> {
        match known {
            Some(known) if known != self.owner.claim.incarnation && !self.is_ours => {
                Err(CommandError::OtherOwner { owner: self.owner.claim.incarnation, known, told: self.describe(now_ms) })
            }
            _ => Ok(()),
        }
    }

    /// The life that takes its place.
    pub(crate) fn next(&self, store: &dyn ObjectStore) -> Result<Claim, CommandError> {
        let used_up = || OwnerError::UsedUp { place: store.place(), incarnation: self.owner.claim.incarnation };
        Ok(self.owner.successor().ok_or_else(used_up)?)
    }

    /// What is to be added to the command line to supersede this life and no other.
    pub(crate) fn agreement(&self) -> String {
        format!("--yes --owner {:016x}", self.owner.claim.incarnation.0)
    }

    fn describe(&self, now_ms: i64) -> String {
        let Self { owner, place, newest, .. } = self;
        let since = owner.claimed_at_ms.map_or_else(String::new, |at_ms| format!(", which claimed it {}", ago(now_ms - at_ms)));
        let published = match newest {
            Some((position, at_ms)) => {
                format!("the newest change that this life published there, at log position {position}, was made {}", ago(now_ms - at_ms))
            }
            None => "this life has published nothing there: its group was not started yet, or the attempt to make it failed".to_owned(),
        };
        format!("{place} belongs to incarnation {:016x} (life {}){since}; {published}", owner.claim.incarnation.0, owner.claim.life)
    }

    /// Tells of it, and of what it means to go on from this state in its place.
    pub(crate) fn tell(&self, kept: &Manifest, now_ms: i64, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
        let Claim { incarnation, life } = self.owner.claim;
        if self.is_ours {
            writeln!(
                out,
                "an earlier attempt claimed life {life} (incarnation {:016x}) and did not finish: this one takes the next life",
                incarnation.0
            )?;
            return Ok(out.flush()?);
        }
        writeln!(out, "{}", self.describe(now_ms))?;
        let newest = self.newest.map(|(_, at_ms)| at_ms).max(self.owner.claimed_at_ms);
        if newest.is_some_and(|at_ms| now_ms - at_ms < FRESH_MS) {
            writeln!(out, "IT MAY WELL LIVE: look at its members with siltstone metadata status, and stop them before you go on")?;
        } else {
            writeln!(
                out,
                "that it is silent proves nothing: a group that takes nothing in publishes nothing. Make sure that its members are stopped"
            )?;
        }
        writeln!(out, "WILL BE LOST: all that was acknowledged after log position {} of incarnation {:016x},", kept.version, kept.incarnation.0)?;
        writeln!(out, "and what former members that still run go on to acknowledge until they notice")?;
        Ok(out.flush()?)
    }
}

/// Tells from when on nothing more is lost, once the next life has claimed the store.
pub(crate) fn tell_end(now_ms: i64, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let noticed_at_ms = now_ms + i64::try_from(PublishConfig::NOTICED_WITHIN.as_millis()).unwrap_or_default();
    writeln!(
        out,
        "Former members that still run take in nothing more from {} on, where their leader reaches the store. One that does not goes on until it does:\n\
         stop it. What they acknowledge meanwhile is lost.",
        time(noticed_at_ms)
    )?;
    Ok(out.flush()?)
}
