//! Store ownership. The owner is the highest incarnation among the owner objects, each written with
//! put-if-absent (DESIGN section 4, Incarnations).
//!
//! A new group calls [`claim_first`]. All new groups compete for one key, that of the reserved incarnation 0.
//! Its content names the winner, which then writes the object for its own incarnation. A restored or
//! recovered group calls [`claim_after`] to claim the incarnation that follows the current owner's. If two
//! try to succeed the same owner, one finds the key taken.
//!
//! A claim is never revoked. Not handled here: when a group checks that it still owns its store, and how it
//! reacts if it does not.

mod error;
mod record;

pub use error::OwnerError;

use bytes::Bytes;
use record::OwnerRecord;
use siltstone_core::{ErrorKind, Incarnation};
use siltstone_format::manifest::Manifest;
use siltstone_store::paths::{ObjectPath, owners_prefix};
use siltstone_store::{ObjectStore, list_all};

/// New groups compete for the key of this reserved incarnation.
const FOUNDING: Incarnation = Incarnation(0);

/// First incarnation ids are drawn below 2^48, which leaves room for their successors.
const FRESH_BITS: u32 = 48;

/// An incarnation's claim on a store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StoreClaim {
    /// The incarnation id.
    pub incarnation: Incarnation,
    /// The incarnation number: the count of earlier owners.
    pub life: u32,
}

/// Derives a new group's incarnation id from a random number.
#[must_use]
pub const fn fresh_incarnation(random: u64) -> Incarnation {
    let drawn = random >> (u64::BITS - FRESH_BITS);
    Incarnation(if drawn == 0 { 1 } else { drawn })
}

/// Claims a store for a new group. Succeeds if this group already owns it.
///
/// # Errors
/// [`OwnerError::OtherOwner`] if another group claimed it, [`OwnerError::Superseded`] if a later incarnation
/// of this group did.
pub async fn claim_first(
    store: &dyn ObjectStore,
    incarnation: Incarnation,
    now_ms: i64,
) -> Result<StoreClaim, OwnerError> {
    if let Some(claim) = standing(store, incarnation).await? {
        return Ok(claim);
    }
    let record = OwnerRecord { incarnation, life: 0, claimed_at_ms: Some(now_ms), claimant: incarnation.0 };
    for key in [FOUNDING, incarnation] {
        match put_claim(store, key, &record).await {
            Ok(()) => {}
            // Written by another member of this group with a different timestamp, or by another group.
            Err(error) if error.kind() == ErrorKind::Conflict => {
                let taken = read(store, key).await?;
                if taken.incarnation != incarnation {
                    return Err(OwnerError::OtherOwner {
                        place: store.place(),
                        other: taken.incarnation,
                        incarnation,
                    });
                }
            }
            Err(error) => return Err(error),
        }
    }
    // Groups created before the shared key was introduced only wrote their own key.
    standing(store, incarnation)
        .await?
        .ok_or_else(|| OwnerError::Unclaimed { place: store.place(), incarnation })
}

/// Like [`claim_first`], unless the group already has data. Its first writer claimed the store that has it,
/// so an unclaimed store is another one, and writing to it would split the data.
///
/// # Errors
/// [`OwnerError::Empty`] in that case.
pub async fn claim_for(
    store: &dyn ObjectStore,
    manifest: &Manifest,
    now_ms: i64,
) -> Result<StoreClaim, OwnerError> {
    if manifest.batches.is_empty() && manifest.objects.is_empty() {
        return claim_first(store, manifest.incarnation, now_ms).await;
    }
    standing(store, manifest.incarnation).await?.ok_or_else(|| OwnerError::Empty { place: store.place() })
}

/// The owner of a store, as recorded in its owner object.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StoreOwner {
    /// Its claim.
    pub claim: StoreClaim,
    /// When it claimed the store, by its own clock, or `None` if unknown.
    pub claimed_at_ms: Option<i64>,
    /// The random id of the claim attempt; see [`claim_after`].
    pub claimant: u64,
}

impl StoreOwner {
    /// Returns the claim for the next incarnation, or `None` if no number is left.
    #[must_use]
    pub fn successor(&self) -> Option<StoreClaim> {
        Some(StoreClaim {
            incarnation: Incarnation(self.claim.incarnation.0.checked_add(1)?),
            life: self.claim.life.checked_add(1)?,
        })
    }
}

/// Returns the owner of a store.
///
/// # Errors
/// [`OwnerError::NoOwner`] if the store is unclaimed.
pub async fn find_owner(store: &dyn ObjectStore) -> Result<StoreOwner, OwnerError> {
    let highest =
        owners(store).await?.into_iter().max().ok_or_else(|| OwnerError::NoOwner { place: store.place() })?;
    let OwnerRecord { incarnation, life, claimed_at_ms, claimant } = read(store, highest).await?;
    Ok(StoreOwner { claim: StoreClaim { incarnation, life }, claimed_at_ms, claimant })
}

/// Checks that an incarnation once claimed the store. It need not be the current owner.
///
/// # Errors
/// [`OwnerError::Unclaimed`] if it never did.
pub async fn check_claimed(store: &dyn ObjectStore, incarnation: Incarnation) -> Result<(), OwnerError> {
    let is_claimed = incarnation != FOUNDING && owners(store).await?.contains(&incarnation);
    if is_claimed { Ok(()) } else { Err(OwnerError::Unclaimed { place: store.place(), incarnation }) }
}

/// Claims a store for a restored or recovered group, as the successor of the current owner. `claimant` is a
/// random number, fresh for each restore. It lets a caller that retries after a lost response recognize its
/// own claim.
///
/// # Errors
/// [`OwnerError::Lost`] if another claimant won, [`OwnerError::NoOwner`] if the store is unclaimed.
pub async fn claim_next(
    store: &dyn ObjectStore,
    now_ms: i64,
    claimant: u64,
) -> Result<StoreClaim, OwnerError> {
    let owner = find_owner(store).await?;
    if owner.claim.life > 0 && owner.claimant == claimant {
        return Ok(owner.claim);
    }
    claim_after(store, &owner, now_ms, claimant).await
}

/// Like [`claim_next`], but claims exactly the [`StoreOwner::successor`] of `owner`, so only one of the
/// callers that saw this owner wins. An owner with the same claimant is succeeded too, for example when its
/// group was never created.
///
/// # Errors
/// [`OwnerError::Lost`] if another claimant won, [`OwnerError::UsedUp`] if the owner has no successor.
pub async fn claim_after(
    store: &dyn ObjectStore,
    owner: &StoreOwner,
    now_ms: i64,
    claimant: u64,
) -> Result<StoreClaim, OwnerError> {
    let Some(next) = owner.successor() else {
        return Err(OwnerError::UsedUp { place: store.place(), incarnation: owner.claim.incarnation });
    };
    let present = find_owner(store).await?;
    if present.claim == next && present.claimant == claimant {
        return Ok(next);
    }
    if present.claim.incarnation != owner.claim.incarnation {
        return Err(OwnerError::Lost { place: store.place(), incarnation: present.claim.incarnation });
    }
    let record =
        OwnerRecord { incarnation: next.incarnation, life: next.life, claimed_at_ms: Some(now_ms), claimant };
    match put_claim(store, next.incarnation, &record).await {
        Ok(()) => Ok(next),
        Err(error) if error.kind() == ErrorKind::Conflict => {
            let taken = read(store, next.incarnation).await?;
            if taken == record {
                Ok(next)
            } else {
                Err(OwnerError::Lost { place: store.place(), incarnation: next.incarnation })
            }
        }
        Err(error) => Err(error),
    }
}

/// Checks that this incarnation still owns the store.
///
/// # Errors
/// [`OwnerError::Superseded`] if there is a higher owner, [`OwnerError::Unclaimed`] if it never claimed the
/// store.
pub async fn check_owner(store: &dyn ObjectStore, incarnation: Incarnation) -> Result<(), OwnerError> {
    let owners = owners(store).await?;
    if let Some(&by) = owners.iter().filter(|owner| **owner > incarnation).max() {
        return Err(OwnerError::Superseded { place: store.place(), by, incarnation });
    }
    let is_claimed = incarnation != FOUNDING && owners.contains(&incarnation);
    if is_claimed { Ok(()) } else { Err(OwnerError::Unclaimed { place: store.place(), incarnation }) }
}

/// Checks for a successor with a single HEAD request. Only the next incarnation can succeed an owner.
///
/// # Errors
/// [`OwnerError::Superseded`] if there is one.
pub(crate) async fn check_for_successor(
    store: &dyn ObjectStore,
    incarnation: Incarnation,
) -> Result<(), OwnerError> {
    let Some(next) = incarnation.0.checked_add(1).map(Incarnation) else { return Ok(()) };
    match store.head(&ObjectPath::Owner { incarnation: next }.key()).await {
        Ok(_) => Err(OwnerError::Superseded { place: store.place(), by: next, incarnation }),
        Err(error) if error.is_not_found() => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Lists all incarnations that claimed the store.
pub async fn lives(store: &dyn ObjectStore) -> Result<Vec<Incarnation>, OwnerError> {
    let mut lives = owners(store).await?;
    lives.retain(|life| *life != FOUNDING);
    Ok(lives)
}

/// Writes an owner object with put-if-absent, and verifies that the store enforces the condition. Otherwise
/// two groups could both win.
async fn put_claim(
    store: &dyn ObjectStore,
    key: Incarnation,
    record: &OwnerRecord,
) -> Result<(), OwnerError> {
    let path = ObjectPath::Owner { incarnation: key }.key();
    store.put_if_absent(&path, Bytes::from(record.to_string())).await?;
    // Use different bytes: a retried put treats identical content as its own earlier write.
    let second =
        OwnerRecord { claimed_at_ms: record.claimed_at_ms.map(|at_ms| at_ms.saturating_add(1)), ..*record };
    match store.put_if_absent(&path, Bytes::from(second.to_string())).await {
        Ok(()) => Err(OwnerError::Unconditional { place: store.place() }),
        Err(error) if error.kind() == ErrorKind::Conflict => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Returns this incarnation's claim, or `None` if no other group has claimed the store and this one may
/// proceed to claim it.
async fn standing(
    store: &dyn ObjectStore,
    incarnation: Incarnation,
) -> Result<Option<StoreClaim>, OwnerError> {
    let owners = owners(store).await?;
    if owners.contains(&incarnation) {
        check_owner(store, incarnation).await?;
        let record = read(store, incarnation).await?;
        if record.life == 0
            && let Some(&other) = owners.iter().find(|owner| **owner != FOUNDING && **owner < incarnation)
        {
            // Two groups that predate the shared key, and claimed the store without seeing each other.
            return Err(OwnerError::OtherOwner { place: store.place(), other, incarnation });
        }
        return Ok(Some(StoreClaim { incarnation, life: record.life }));
    }
    match owners.iter().filter(|owner| **owner != FOUNDING).max() {
        Some(&other) => Err(OwnerError::OtherOwner { place: store.place(), other, incarnation }),
        None => Ok(None),
    }
}

/// Lists the incarnations in the keys of the owner objects.
pub(crate) async fn owners(store: &dyn ObjectStore) -> Result<Vec<Incarnation>, OwnerError> {
    let objects = list_all(store, &owners_prefix()).await?;
    let owner = |key| match ObjectPath::parse(key) {
        Ok(ObjectPath::Owner { incarnation }) => Some(incarnation),
        _ => None,
    };
    Ok(objects.iter().filter_map(|object| owner(&object.key)).collect())
}

async fn read(store: &dyn ObjectStore, incarnation: Incarnation) -> Result<OwnerRecord, OwnerError> {
    let key = ObjectPath::Owner { incarnation }.key();
    let record = OwnerRecord::parse(&store.get(&key).await?);
    let damaged = |detail| OwnerError::Damaged { key: key.to_string(), detail };
    let record = record.map_err(damaged)?;
    if incarnation == FOUNDING || record.incarnation == incarnation {
        Ok(record)
    } else {
        Err(damaged(format!("it contains incarnation {:x}", record.incarnation.0)))
    }
}
