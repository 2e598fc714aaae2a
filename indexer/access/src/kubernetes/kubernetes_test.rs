use super::*;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{advance, sleep};

/// A fake API server with some users and roles, which records its requests.
#[derive(Default)]
struct Fake {
    requests: Mutex<Vec<String>>,
    fault: Mutex<Option<Fault>>,
}

#[derive(Clone, Copy)]
enum Fault {
    Hangs,
    RejectsConnections,
    WebhookFails,
}

impl Fake {
    async fn note(&self, question: String) -> Result<(), ReviewError> {
        self.requests.lock().push(question);
        let fault = *self.fault.lock();
        match fault {
            None => Ok(()),
            Some(Fault::WebhookFails) => {
                Err(ReviewError::Inconclusive { reason: "webhook timed out".to_owned() })
            }
            Some(Fault::Hangs) => std::future::pending().await,
            Some(Fault::RejectsConnections) => {
                Err(ReviewError::Unavailable { reason: "connection refused".to_owned() })
            }
        }
    }

    fn requests(&self) -> Vec<String> {
        std::mem::take(&mut self.requests.lock())
    }
}

#[async_trait]
impl Reviews for Fake {
    async fn token(&self, token: &str, audience: Option<&str>) -> Result<Option<User>, ReviewError> {
        self.note(format!("whose is {token} for {}", audience.unwrap_or("the API server"))).await?;
        sleep(Duration::from_millis(1)).await;
        let known = match audience {
            Some(_) => token.strip_prefix("made-for-siltstone:"),
            None => token.strip_prefix("kubectl:"),
        };
        // A renewed token is a different string for the same user.
        let name = known.and_then(|user| user.split('#').next()).map(str::to_owned);
        Ok(name.map(|name| User { username: Some(name), ..User::default() }))
    }

    async fn may(&self, user: &User, right: Permission, namespace: &str) -> Result<bool, ReviewError> {
        let name = user.username.as_deref().unwrap_or_default();
        self.note(format!("may {name} {right:?} {namespace:?}")).await?;
        Ok(match name {
            "admin" => true,
            "viewer" => right == Permission::Read && namespace != NODE_NAMESPACE,
            "node-operator" => right == Permission::Read && namespace == NODE_NAMESPACE,
            "editor" => right == Permission::Administer && namespace == "shop",
            "eraser" => right == Permission::Delete && namespace == "shop",
            "system:serviceaccount:logging:shipper" => right == Permission::Write,
            _ => right == Permission::Read && namespace == "shop",
        })
    }
}

fn access(api_tokens: bool) -> (Arc<Fake>, KubernetesAccess) {
    let fake = Arc::new(Fake::default());
    (Arc::clone(&fake), KubernetesAccess::new(fake, api_tokens))
}

fn bearer(token: &str) -> Credentials {
    Credentials { bearer: Some(token.to_owned()), narrow: None }
}

fn names(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

async fn scope(
    access: &KubernetesAccess,
    token: &str,
    right: Permission,
    requested: &[&str],
) -> Result<NamespaceSet, AuthError> {
    access
        .identify(&bearer(token))
        .await?
        .namespaces(right, AccessTarget::Namespaces(&names(requested)))
        .await
}

const ALICE: &str = "made-for-siltstone:alice";

#[tokio::test(start_paused = true)]
async fn user_reads_namespaces_with_pod_log_permission() {
    let (_, access) = access(true);
    let alice = scope(&access, ALICE, Permission::Read, &["shop", "bank"]).await.unwrap();
    assert!(alice.contains("shop") && !alice.contains("bank"));
    for other in [Permission::Write, Permission::Administer, Permission::Delete] {
        assert!(!scope(&access, ALICE, other, &["shop"]).await.unwrap().contains("shop"), "{other:?}");
    }
    let alice = access
        .identify(&bearer(ALICE))
        .await
        .unwrap()
        .namespaces(Permission::Read, AccessTarget::Everything)
        .await
        .unwrap();
    assert!(!alice.contains("shop"), "she has no right for everything");
}

#[tokio::test(start_paused = true)]
async fn node_logs_need_their_own_permission() {
    let (_, access) = access(true);
    let requested = ["shop", "not.kubernetes", NODE_NAMESPACE];
    for (user, expected) in [
        ("viewer", [true, true, false]),
        ("node-operator", [false, false, true]),
        ("admin", [true; 3]),
        ("alice", [true, false, false]),
    ] {
        let token = format!("kubectl:{user}");
        let allowed = scope(&access, &token, Permission::Read, &requested).await.unwrap();
        assert_eq!(requested.map(|name| allowed.contains(name)), expected, "{user}");
        let caller = access.identify(&bearer(&token)).await.unwrap();
        let everything = caller.namespaces(Permission::Read, AccessTarget::Everything).await.unwrap();
        assert_eq!(everything.contains(NODE_NAMESPACE), user == "admin", "{user}");
    }
}

#[tokio::test(start_paused = true)]
async fn cluster_wide_permission_needs_one_review() {
    let (fake, access) = access(true);
    let token = "made-for-siltstone:system:serviceaccount:logging:shipper";
    let shipper =
        scope(&access, token, Permission::Write, &["shop", "bank", "Not Kubernetes"]).await.unwrap();
    assert!(shipper.contains("shop") && shipper.contains("Not Kubernetes"));
    let user = "system:serviceaccount:logging:shipper";
    assert_eq!(
        fake.requests(),
        [format!("whose is {token} for siltstone"), format!("may {user} Write \"\"")]
    );
    // After a token renewal the principal stays the same, because exactly-once keys depend on it.
    let renewed = scope(&access, &format!("{token}#2"), Permission::Write, &["shop"]).await.unwrap();
    assert_eq!(renewed, shipper);
    assert_eq!(access.identify(&bearer(&format!("{token}#2"))).await.unwrap().identity().user.0, user);
}

#[tokio::test(start_paused = true)]
async fn invalid_kubernetes_names_are_not_reviewed() {
    let (fake, access) = access(true);
    let alice = scope(&access, ALICE, Permission::Read, &["", "*", "shop/../bank", "Shop"]).await.unwrap();
    assert!(!["", "*", "shop/../bank", "Shop"].iter().any(|name| alice.contains(name)));
    assert_eq!(fake.requests()[1..], ["may alice Read \"\""]);
}

#[tokio::test(start_paused = true)]
async fn api_server_tokens_are_accepted_only_if_configured() {
    let (_, lenient) = access(true);
    assert!(scope(&lenient, "kubectl:alice", Permission::Read, &["shop"]).await.unwrap().contains("shop"));
    let (fake, strict) = access(false);
    assert!(matches!(
        scope(&strict, "kubectl:alice", Permission::Read, &["shop"]).await,
        Err(AuthError::UnknownToken)
    ));
    assert_eq!(fake.requests(), ["whose is kubectl:alice for siltstone"]);
}

#[tokio::test(start_paused = true)]
async fn repeated_invalid_token_is_reviewed_once_a_minute() {
    let (fake, access) = access(false);
    for _ in 0..1_000 {
        assert!(matches!(access.identify(&bearer("wrong")).await.err(), Some(AuthError::UnknownToken)));
    }
    assert_eq!(fake.requests().len(), 1);
    advance(Duration::from_secs(61)).await;
    access.identify(&bearer("wrong")).await.err().unwrap();
    assert_eq!(fake.requests().len(), 1);
    assert!(matches!(access.identify(&Credentials::default()).await.err(), Some(AuthError::NoToken)));
    assert!(fake.requests().is_empty());
}

#[tokio::test(start_paused = true)]
async fn concurrent_identical_reviews_share_one_request() {
    let (fake, access) = access(true);
    let many =
        futures::future::join_all((0..100).map(|_| scope(&access, ALICE, Permission::Read, &["shop"]))).await;
    assert!(many.into_iter().all(|scope| scope.unwrap().contains("shop")));
    assert_eq!(fake.requests().len(), 3, "whose the token is, all namespaces, this namespace");
}

#[tokio::test(start_paused = true)]
async fn cached_reviews_last_ten_minutes_during_api_outage() {
    for fault in [Fault::Hangs, Fault::RejectsConnections] {
        let (fake, access) = access(true);
        scope(&access, ALICE, Permission::Read, &["shop"]).await.unwrap();
        *fake.fault.lock() = Some(fault);
        advance(Duration::from_secs(500)).await;
        let begun = tokio::time::Instant::now();
        for _ in 0..100 {
            assert!(scope(&access, ALICE, Permission::Read, &["shop"]).await.unwrap().contains("shop"));
        }
        assert!(
            begun.elapsed() <= Duration::from_secs(1),
            "known callers hardly notice: {:?}",
            begun.elapsed()
        );
        let error = scope(&access, "made-for-siltstone:bob", Permission::Read, &["shop"]).await.unwrap_err();
        assert!(matches!(error, AuthError::Unavailable { .. }), "a new caller is told: {error}");
        advance(Duration::from_secs(100)).await;
        let crowd =
            futures::future::join_all((0..100).map(|_| scope(&access, ALICE, Permission::Read, &["shop"])))
                .await;
        assert!(
            crowd.into_iter().all(|scope| matches!(scope, Err(AuthError::Unavailable { .. }))),
            "after ten minutes nobody vouches for her"
        );
        assert!(
            begun.elapsed() <= Duration::from_secs(110),
            "who waits for the same question shares its failure: {:?}",
            begun.elapsed()
        );
        *fake.fault.lock() = None;
        advance(Duration::from_secs(6)).await;
        assert!(scope(&access, ALICE, Permission::Read, &["shop"]).await.unwrap().contains("shop"));
    }
}

#[tokio::test(start_paused = true)]
async fn revoked_permission_expires_after_a_minute() {
    struct Moody(Mutex<bool>);
    #[async_trait]
    impl Reviews for Moody {
        async fn token(&self, _: &str, _: Option<&str>) -> Result<Option<User>, ReviewError> {
            Ok(Some(User { username: Some("alice".to_owned()), ..User::default() }))
        }
        async fn may(&self, _: &User, _: Permission, _: &str) -> Result<bool, ReviewError> {
            Ok(*self.0.lock())
        }
    }
    let moody = Arc::new(Moody(Mutex::new(true)));
    let access = KubernetesAccess::new(Arc::clone(&moody) as Arc<dyn Reviews>, true);
    assert!(scope(&access, ALICE, Permission::Read, &["shop"]).await.unwrap().contains("shop"));
    *moody.0.lock() = false;
    assert!(scope(&access, ALICE, Permission::Read, &["shop"]).await.unwrap().contains("shop"));
    advance(Duration::from_secs(60)).await;
    assert!(!scope(&access, ALICE, Permission::Read, &["shop"]).await.unwrap().contains("shop"));
}

#[tokio::test(start_paused = true)]
async fn active_caller_never_waits_for_hanging_api_server() {
    let (fake, access) = access(true);
    scope(&access, ALICE, Permission::Read, &["shop"]).await.unwrap();
    // Run for longer than a cached result is usable, so that results must be refreshed along the way.
    for second in 0..1_000 {
        *fake.fault.lock() = (second % 400 < 200).then_some(Fault::Hangs);
        sleep(Duration::from_secs(1)).await;
        let begun = tokio::time::Instant::now();
        assert!(scope(&access, ALICE, Permission::Read, &["shop"]).await.unwrap().contains("shop"));
        assert_eq!(begun.elapsed(), Duration::ZERO, "in second {second}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_permission_applies_only_to_the_logs_that_its_namespace_owns() {
    const PREVIOUS: &str = "shop.before-20260302-040221";

    /// Every user has all permissions in shop, whose UID is `uid`.
    #[derive(Default)]
    struct Shop {
        uid: Mutex<&'static str>,
        /// The UIDs that own shop and its previous logs.
        owners: Mutex<Option<[&'static str; 2]>>,
    }

    #[async_trait]
    impl Reviews for Shop {
        async fn token(&self, token: &str, _: Option<&str>) -> Result<Option<User>, ReviewError> {
            Ok(Some(User { username: Some(token.to_owned()), ..User::default() }))
        }

        async fn may(&self, _: &User, _: Permission, namespace: &str) -> Result<bool, ReviewError> {
            Ok(namespace == "shop")
        }

        async fn namespace(&self, _: &str) -> Result<Option<KubernetesNamespace>, ReviewError> {
            Ok(Some(KubernetesNamespace {
                uid: (*self.uid.lock()).to_owned(),
                created_at_ms: 0,
                is_terminating: false,
            }))
        }
    }

    impl NamespaceOwners for Shop {
        fn are_tracked(&self) -> bool {
            self.owners.lock().is_some()
        }

        fn is_owned_by(&self, namespace: &str, uid: &str, _: i64) -> bool {
            self.owners.lock().is_some_and(|owners| owners[usize::from(namespace == PREVIOUS)] == uid)
        }
    }

    let shop = Arc::new(Shop::default());
    let access = KubernetesAccess::new(Arc::clone(&shop) as Arc<dyn Reviews>, true);
    access.use_owners(&(Arc::clone(&shop) as Arc<dyn NamespaceOwners>));
    // No time passes, so each user's first result stays cached.
    for (uid, owners, user, expected) in [
        ("old", None, "alice", [true, false]),
        ("old", Some(["old", ""]), "alice", [true, false]),
        ("new", Some(["old", ""]), "bob", [false, false]),
        ("new", Some(["new", ""]), "bob", [true, false]),
        ("new", Some(["new", ""]), "alice", [false, false]),
        ("new", Some(["new", "new"]), "bob", [true, true]),
    ] {
        (*shop.uid.lock(), *shop.owners.lock()) = (uid, owners);
        let scope = scope(&access, user, Permission::Read, &["shop", PREVIOUS]).await.unwrap();
        assert_eq!(
            ["shop", PREVIOUS].map(|name| scope.contains(name)),
            expected,
            "{user} in {uid} with {owners:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_denial_with_an_error_is_reported_and_cached_only_for_seconds() {
    let (fake, access) = access(true);
    let bob = access.identify(&bearer("kubectl:bob")).await.unwrap();
    let may_bob_read = async || {
        bob.namespaces(Permission::Read, AccessTarget::Namespaces(&names(&["shop"])))
            .await
            .unwrap()
            .contains("shop")
    };
    fake.requests();
    *fake.fault.lock() = Some(Fault::WebhookFails);
    for _ in 0..100 {
        let error = scope(&access, ALICE, Permission::Read, &["shop"]).await.unwrap_err();
        assert!(
            matches!(&error, AuthError::InvalidToken { reason } if reason.ends_with("reported: webhook timed out")),
            "{error}"
        );
        assert!(!may_bob_read().await);
    }
    assert_eq!(fake.requests().len(), 4, "two audiences, all namespaces, this namespace");
    *fake.fault.lock() = None;
    assert!(
        scope(&access, "kubectl:carol", Permission::Read, &["shop"]).await.is_ok(),
        "it is not an outage"
    );
    advance(Duration::from_secs(5)).await;
    assert!(
        scope(&access, ALICE, Permission::Read, &["shop"]).await.unwrap().contains("shop")
            && may_bob_read().await
    );
}

#[tokio::test(start_paused = true)]
async fn administering_does_not_include_deleting() {
    for (user, may_delete) in [("editor", false), ("eraser", true)] {
        let (_, access) = access(true);
        let token = format!("made-for-siltstone:{user}");
        let deletes = scope(&access, &token, Permission::Delete, &["shop", "bank"]).await.unwrap();
        assert_eq!([deletes.contains("shop"), deletes.contains("bank")], [may_delete, false], "{user}");
    }
}
