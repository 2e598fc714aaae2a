//! Tests a store with a private CA, and a cluster with neither keys nor annotations. Two mocks replace EKS
//! Pod Identity: an admission policy that injects a token into the cluster's pods, and an agent that
//! exchanges such tokens for object store keys.

use super::{ROLL, Soak};
use crate::failure::{Context, Result, ensure};
use crate::quickstart::{CLUSTER, NAMESPACE};
use crate::tunnel::ServiceTunnel;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::{Json, Router};
use k8s_openapi::api::authentication::v1::TokenReview;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, PostParams};
use parking_lot::Mutex;
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;

const AUDIENCE: &str = "pods.eks.amazonaws.com";
const POLICY: &str = "pod-identity";

struct Agent {
    client: kube::Client,
    /// The ServiceAccounts that were granted keys.
    granted: Mutex<BTreeSet<String>>,
}

impl Agent {
    async fn grant(&self, headers: &HeaderMap) -> Result<Value> {
        let token = headers
            .get("authorization")
            .and_then(|value| value.to_str().ok())
            .context("the request has no token")?;
        let review = serde_json::from_value(json!({"spec": {"token": token, "audiences": [AUDIENCE]}}))?;
        let review =
            Api::<TokenReview>::all(self.client.clone()).create(&PostParams::default(), &review).await?;
        self.granted
            .lock()
            .insert(review.status.and_then(|status| status.user?.username).context("the token is invalid")?);
        let keys = Api::<Secret>::namespaced(self.client.clone(), NAMESPACE)
            .get("s3")
            .await?
            .data
            .unwrap_or_default();
        let key = |name: &str| {
            keys.get(name)
                .map(|value| String::from_utf8_lossy(&value.0))
                .context("the quickstart has no keys")
        };
        let (id, secret) = (key("AWS_ACCESS_KEY_ID")?, key("AWS_SECRET_ACCESS_KEY")?);
        // The quickstart's object store does not support session tokens.
        Ok(json!({"AccessKeyId": id, "SecretAccessKey": secret, "Token": "",
                "Expiration": "2099-01-01T00:00:00Z"}))
    }
}

async fn respond(
    State(agent): State<Arc<Agent>>,
    headers: HeaderMap,
) -> std::result::Result<Json<Value>, (StatusCode, String)> {
    agent.grant(&headers).await.map(Json).map_err(|error| (StatusCode::FORBIDDEN, error.to_string()))
}

/// Injects a token and the agent's URL into the cluster's pods.
fn admission_policy(agent: &str) -> Value {
    let mutation = format!(
        r#"[
            JSONPatch{{op: "add", path: "/spec/volumes/-", value: {{"name": dyn("pod-identity"),
                "projected": dyn({{"sources": [{{"serviceAccountToken": {{"audience": "{AUDIENCE}", "path": "token"}}}}]}})}}}},
            JSONPatch{{op: "add", path: "/spec/containers/0/volumeMounts/-", value: {{"name": "pod-identity", "mountPath": "/eks"}}}},
            JSONPatch{{op: "add", path: "/spec/containers/0/env/-", value: {{"name": "AWS_CONTAINER_CREDENTIALS_FULL_URI", "value": "{agent}"}}}},
            JSONPatch{{op: "add", path: "/spec/containers/0/env/-",
                value: {{"name": "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "value": "/eks/token"}}}}
        ]"#
    );
    let (version, metadata) = ("admissionregistration.k8s.io/v1beta1", json!({"name": POLICY}));
    json!([
        {"apiVersion": version, "kind": "MutatingAdmissionPolicy", "metadata": metadata, "spec": {
            "matchConstraints": {
                "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"],
                    "resources": ["pods"]}],
                "objectSelector": {"matchLabels": {"app.kubernetes.io/instance": CLUSTER}},
            },
            "reinvocationPolicy": "Never",
            "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": mutation}}],
        }},
        {"apiVersion": version, "kind": "MutatingAdmissionPolicyBinding", "metadata": metadata,
            "spec": {"policyName": POLICY}},
    ])
}

/// Returns the certificate of a new CA, and an acceptor with a certificate that it signed for the address.
fn private_tls(address: IpAddr) -> Result<(String, TlsAcceptor)> {
    let (mut authority, authority_key, key) =
        (CertificateParams::new(Vec::new())?, KeyPair::generate()?, KeyPair::generate()?);
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let pem = authority.self_signed(&authority_key)?.pem();
    let certificate = CertificateParams::new([address.to_string()])?
        .signed_by(&key, &Issuer::new(authority, authority_key))?;
    let key = PrivatePkcs8KeyDer::from(key.serialize_der()).into();
    #[expect(deprecated, reason = "the alternative, aws-lc, is banned in deny.toml")]
    Ok((
        pem,
        Arc::new(
            ServerConfig::builder()
                .with_no_client_auth()
                .with_single_cert(vec![certificate.der().clone()], key)?,
        )
        .into(),
    ))
}

/// Serves a loopback port over TLS at the address, and returns the URL.
async fn serve_with_tls(
    tasks: &mut JoinSet<std::io::Result<()>>,
    address: IpAddr,
    tls: TlsAcceptor,
    port: u16,
) -> Result<String> {
    let listener = TcpListener::bind((address, 0)).await?;
    let url = format!("https://{}", listener.local_addr()?);
    tasks.spawn(async move {
        loop {
            let accepted = tls.accept(listener.accept().await?.0);
            tokio::spawn(async move {
                tokio::io::copy_bidirectional(
                    &mut accepted.await?,
                    &mut TcpStream::connect(("127.0.0.1", port)).await?,
                )
                .await
            });
        }
    });
    Ok(url)
}

impl Soak<'_> {
    pub(super) async fn stores(&mut self) -> Result<()> {
        self.check_store_rules()?;
        let nodes = self.quickstart.nodes;
        let (client, address, mut tasks) = (nodes.client().await?, nodes.own_address()?, JoinSet::new());
        let (ca, tls) = private_tls(address)?;
        let s3 = ServiceTunnel::to(nodes, &client, NAMESPACE, "s3", 8333).await?;
        let endpoint = serve_with_tls(&mut tasks, address, tls.clone(), s3.port).await?;
        let (agent, listener) =
            (Arc::new(Agent { client, granted: Mutex::default() }), TcpListener::bind("127.0.0.1:0").await?);
        // Over plain HTTP, the SDK accepts only loopback and the real agent's address.
        let agent_url = serve_with_tls(&mut tasks, address, tls, listener.local_addr()?.port()).await?;
        tasks.spawn(
            axum::serve(listener, Router::new().fallback(respond).with_state(agent.clone())).into_future(),
        );
        nodes.apply(&admission_policy(&agent_url))?;
        let metadata = json!({"name": "store-ca", "namespace": NAMESPACE});
        nodes.apply(
            &json!([{"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"ca.crt": ca}}]),
        )?;
        // The API server reloads its policies once a second, and there is no signal to wait for.
        tokio::time::sleep(std::time::Duration::from_secs(5)).await;

        let private =
            json!({"store": {"endpoint": endpoint, "caConfigMapName": "store-ca", "secretName": null}});
        self.event(
            "the store gets a private CA, and Pod Identity replaces the keys",
            ROLL,
            async |quickstart| quickstart.patch(&private),
        )
        .await?;
        // A backup shows that the metadata group can also write to the store.
        self.backup("pod-identity").await?;
        let accounts = ["indexer", "metadata"]
            .map(|component| format!("system:serviceaccount:{NAMESPACE}:{CLUSTER}-{component}"));
        let granted = agent.granted.lock().clone();
        ensure!(granted == BTreeSet::from(accounts), "these ServiceAccounts were granted keys: {granted:?}");

        nodes.kubectl(&["delete", "mutatingadmissionpolicy,mutatingadmissionpolicybinding", POLICY])?;
        let plain =
            json!({"store": {"endpoint": "http://s3.obs:8333", "caConfigMapName": null, "secretName": "s3"}});
        self.event("the store is reached with keys and without TLS again", ROLL, async |quickstart| {
            quickstart.patch(&plain)
        })
        .await
    }

    /// Checks the CRD's rules with dry runs, which start no pods.
    fn check_store_rules(&self) -> Result<()> {
        let cases = [
            ("other", json!({"bucket": "logs", "endpoint": "https://[fd00::1]:9000/s3"}), ""),
            ("other", json!({"provider": "GCS", "bucket": "shop_logs"}), ""),
            ("other", json!({"provider": "Azure", "account": "shop", "bucket": "logs"}), ""),
            (
                "other",
                json!({"bucket": "logs", "endpoint": "https://s3&ca=x"}),
                "must be an HTTP or HTTPS URL",
            ),
            ("other", json!({"bucket": "shop_logs"}), "only a GCS bucket"),
            ("other", json!({"provider": "Azure", "bucket": "logs"}), "account is required"),
            ("other", json!({"provider": "GCS", "bucket": "logs", "region": "eu"}), "region is only allowed"),
            (
                "other",
                json!({"bucket": "logs", "secretName": "s3", "serviceAccountAnnotations": {}}),
                "mutually exclusive",
            ),
            (CLUSTER, json!({"provider": "S3", "bucket": "logs"}), ""),
            (CLUSTER, json!({"provider": "GCS", "bucket": "logs"}), "provider is immutable"),
        ];
        for (name, store, rejection) in cases {
            let metadata = json!({"name": name, "namespace": NAMESPACE});
            let cluster = json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
                "metadata": metadata, "spec": {"store": store}});
            let error = self
                .quickstart
                .nodes
                .would_take(&cluster.to_string())
                .err()
                .map(|error| error.to_string())
                .unwrap_or_default();
            ensure!(
                error.contains(rejection) && error.is_empty() == rejection.is_empty(),
                "{store}: expected {rejection:?}, got {error:?}"
            );
        }
        Ok(())
    }
}
