//! Records which Kubernetes namespace owns the logs of each name, and renames the logs of a previous owner
//! (NS-3).
//!
//! Not handled here: denying access, which the indexers do even while no operator is running.

use super::retention::{DesiredSettings, SettingsError, is_current};
use jiff::Timestamp;
use kube::Client;
use siltstone_access::kubernetes::KubernetesNamespace;
use siltstone_format::manifest::{
    NamespaceOwner, OPERATOR_MARKER_PREFIX, OWNER_KEY_PREFIX, PREVIOUS_LOGS_INFIX, RuleSource, owner_key,
    retention_key,
};
use siltstone_metadata_client::admin::{GroupAdmin, Setting};
use std::collections::BTreeMap;

/// The number of deleted namespaces that are remembered. For older ones, creation times identify the owner,
/// so short-lived namespaces cannot use up the cluster's settings.
const DELETED_MAX: usize = 5_000;

/// This namespace cannot be deleted, so its UID identifies the Kubernetes cluster.
const SYSTEM_NAMESPACE: &str = "kube-system";

/// A change to the recorded owners.
#[derive(PartialEq, Eq, Debug)]
enum OwnerChange<'a> {
    /// Gives the logs of a name to a namespace.
    Record(&'a str, NamespaceOwner),
    /// Renames any earlier logs, and then records the owner.
    Replace {
        name: &'a str,
        owner: NamespaceOwner,
        is_recreated: bool,
    },
    Forget(&'a str),
    /// Makes the indexers check owners.
    Enable,
}

fn changes<'a>(
    known: &'a [Setting],
    namespaces: &'a BTreeMap<String, KubernetesNamespace>,
    inherit: &[String],
) -> Vec<OwnerChange<'a>> {
    let is_enabled = known.iter().any(|setting| setting.key == OWNER_KEY_PREFIX);
    let decoded = |setting: &'a Setting| {
        Some((setting.key.strip_prefix(OWNER_KEY_PREFIX)?, NamespaceOwner::decode(&setting.value).ok()?))
    };
    let mut recorded: BTreeMap<&str, NamespaceOwner> = known.iter().filter_map(decoded).collect();
    let mut changes = Vec::new();
    for (name, namespace) in namespaces {
        let inherits = inherit.iter().any(|listed| listed == "*" || listed == name);
        let owner = NamespaceOwner {
            uid: namespace.uid.clone(),
            created_at_ms: namespace.created_at_ms,
            previous_logs: None,
            inherits,
        };
        match recorded.remove(name.as_str()) {
            Some(known) if known.uid == owner.uid && known.inherits == inherits => {}
            Some(known) if known.uid == owner.uid => {
                changes.push(OwnerChange::Record(name, NamespaceOwner { inherits, ..known }))
            }
            // Logs from before owners were recorded belong to the namespace that exists now.
            _ if inherits || !is_enabled => changes.push(OwnerChange::Record(name, owner)),
            known => changes.push(OwnerChange::Replace { name, owner, is_recreated: known.is_some() }),
        }
    }
    let mut deleted: Vec<_> = recorded.into_iter().collect();
    deleted.sort_by_key(|(_, owner)| std::cmp::Reverse(owner.created_at_ms));
    changes.extend(deleted.into_iter().skip(DELETED_MAX).map(|(name, _)| OwnerChange::Forget(name)));
    changes.extend((!is_enabled).then_some(OwnerChange::Enable));
    changes
}

/// Whether the owners were recorded in another Kubernetes cluster, and no administrator has said which
/// namespaces inherit their logs.
fn has_moved(changes: &[OwnerChange<'_>]) -> bool {
    changes.iter().any(|change| {
        matches!(change, OwnerChange::Replace { name: SYSTEM_NAMESPACE, is_recreated: true, .. })
    })
}

/// The name is the same on every attempt, so a retry does not rename the new owner's logs.
fn previous_logs_name(name: &str, owner: &NamespaceOwner) -> String {
    format!(
        "{name}{PREVIOUS_LOGS_INFIX}{}",
        Timestamp::from_millisecond(owner.created_at_ms).unwrap_or_default().strftime("%Y%m%d-%H%M%S")
    )
}

/// Updates the owners. This must precede changes of retention, which would otherwise apply a new owner's to
/// the previous owner's logs.
pub(super) async fn apply(
    group: &GroupAdmin,
    client: &Client,
    desired: &DesiredSettings,
) -> Result<(), SettingsError> {
    let known = group.settings(OWNER_KEY_PREFIX).await?;
    let changes = changes(&known, &desired.namespaces, &desired.inherit);
    // Every namespace would count as recreated, and renaming cannot be undone.
    if has_moved(&changes) {
        return Err(SettingsError::Moved);
    }
    for change in changes {
        match change {
            OwnerChange::Record(name, owner) => {
                group.put_setting(&owner_key(name), Some(owner.encode())).await?
            }
            OwnerChange::Replace { name, .. } if !is_current(client, desired, name).await? => {}
            OwnerChange::Replace { name, owner, is_recreated } => {
                replace(group, name, owner, is_recreated).await?
            }
            OwnerChange::Forget(name) => group.put_setting(&owner_key(name), None).await?,
            OwnerChange::Enable => group.put_setting(OWNER_KEY_PREFIX, Some(vec![1])).await?,
        }
    }
    Ok(())
}

async fn exists(group: &GroupAdmin, key: &str) -> Result<bool, SettingsError> {
    Ok(group.settings(key).await?.iter().any(|setting| setting.key == key))
}

/// The record is written last, because it grants access.
async fn replace(
    group: &GroupAdmin,
    name: &str,
    mut owner: NamespaceOwner,
    is_recreated: bool,
) -> Result<(), SettingsError> {
    let to = previous_logs_name(name, &owner);
    if group.rename_namespace(name, &to, if is_recreated { i64::MAX } else { owner.created_at_ms }).await?
        || is_recreated
    {
        tracing::info!(
            namespace = name,
            previous_logs = to,
            "a namespace was recreated; its earlier logs have a new name"
        );
        owner.previous_logs = Some(to);
        // The renamed logs have a copy of the retention. The previous owner's must not expire the new owner's
        // logs, but one that was set manually for a name without an owner stays.
        let key = retention_key(Some(name));
        let marker = format!("{OPERATOR_MARKER_PREFIX}{key}");
        if is_recreated || exists(group, &marker).await? {
            group.put_setting(&key, None).await?;
            group.put_setting(&marker, None).await?;
        }
    }
    // With the new owner's UID in their marker, the previous owner's rules count as removed, not as
    // inherited.
    let marker = format!("{OPERATOR_MARKER_PREFIX}{}", RuleSource::Resource.key(name));
    if owner.previous_logs.is_some() && exists(group, &marker).await? {
        group.put_setting(&marker, Some(owner.uid.clone().into_bytes())).await?;
    }
    Ok(group.put_setting(&owner_key(name), Some(owner.encode())).await?)
}

#[cfg(test)]
mod tests {
    use super::OwnerChange::{Enable, Forget, Record, Replace};
    use super::*;

    fn owner(uid: &str, inherits: bool) -> NamespaceOwner {
        NamespaceOwner {
            uid: uid.to_owned(),
            created_at_ms: 1_700_000_000_000,
            previous_logs: None,
            inherits,
        }
    }

    fn shop() -> BTreeMap<String, KubernetesNamespace> {
        [(
            "shop".to_owned(),
            KubernetesNamespace {
                uid: "new".to_owned(),
                created_at_ms: 1_700_000_000_000,
                is_terminating: false,
            },
        )]
        .into()
    }

    fn enabled(owners: &[(String, NamespaceOwner)]) -> Vec<Setting> {
        let owners =
            owners.iter().map(|(name, owner)| Setting { key: owner_key(name), value: owner.encode() });
        owners.chain([Setting { key: owner_key(""), value: vec![1] }]).collect()
    }

    #[test]
    fn existing_logs_belong_to_the_namespaces_that_exist_at_the_upgrade() {
        assert_eq!(changes(&[], &shop(), &[]), [Record("shop", owner("new", false)), Enable]);
        assert_eq!(
            changes(&enabled(&[]), &shop(), &[]),
            [Replace { name: "shop", owner: owner("new", false), is_recreated: false }]
        );
    }

    #[test]
    fn a_recreated_namespace_inherits_only_if_it_is_listed() {
        let known = enabled(&[("shop".to_owned(), owner("old", false))]);
        assert_eq!(
            changes(&known, &shop(), &["bank".to_owned()]),
            [Replace { name: "shop", owner: owner("new", false), is_recreated: true }]
        );
        for listed in ["shop", "*"] {
            assert_eq!(changes(&known, &shop(), &[listed.to_owned()]), [Record("shop", owner("new", true))]);
        }

        let previous_logs = Some(previous_logs_name("shop", &owner("new", false)));
        assert_eq!(previous_logs.as_deref(), Some("shop.before-20231114-221320"));
        let replaced = NamespaceOwner { previous_logs, ..owner("new", false) };
        let known = enabled(&[("shop".to_owned(), replaced.clone())]);
        assert_eq!(changes(&known, &shop(), &[]), []);
        assert_eq!(
            changes(&known, &shop(), &["shop".to_owned()]),
            [Record("shop", NamespaceOwner { inherits: true, ..replaced })]
        );
    }

    #[test]
    fn a_restore_into_another_kubernetes_cluster_waits_for_an_administrator() {
        let known = |system_uid| {
            enabled(&[
                (SYSTEM_NAMESPACE.to_owned(), owner(system_uid, false)),
                ("shop".to_owned(), owner("old", false)),
            ])
        };
        let mut namespaces = shop();
        namespaces.insert(SYSTEM_NAMESPACE.to_owned(), namespaces["shop"].clone());
        let waits = |system_uid, inherit: &str| {
            has_moved(&changes(&known(system_uid), &namespaces, &[inherit.to_owned()]))
        };
        assert_eq!(
            [waits("old", "shop"), waits("old", "*"), waits("old", SYSTEM_NAMESPACE), waits("new", "bank")],
            [true, false, false, false]
        );
    }

    #[test]
    fn only_the_oldest_of_many_deleted_namespaces_are_forgotten() {
        let deleted = |number: usize| {
            (format!("job-{number}"), NamespaceOwner { created_at_ms: number as i64, ..owner("old", false) })
        };
        let known = enabled(&(0..=DELETED_MAX).map(deleted).collect::<Vec<_>>());
        assert_eq!(changes(&known, &BTreeMap::new(), &[]), [Forget("job-0")]);
    }
}
