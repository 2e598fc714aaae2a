use super::*;
use axum::http::HeaderMap;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tonic::codegen::http::Request;

/// Starts an API server that echoes the caller's credentials, and issues numbered tokens that expire
/// immediately.
async fn api_server() -> SocketAddr {
    let issued = Arc::new(AtomicUsize::new(0));
    let issue = move || {
        let token = format!("issued-{}", issued.fetch_add(1, Ordering::SeqCst));
        async move {
            Json(json!({"metadata": {}, "spec": {"expirationSeconds": 0},
            "status": {"token": token}}))
        }
    };
    let echo = |headers: HeaderMap| async move { headers["authorization"].to_str().unwrap().to_owned() };
    let forbid = async || {
        let status = json!({"kind": "Status", "status": "Failure", "reason": "Forbidden", "code": 403});
        (axum::http::StatusCode::FORBIDDEN, Json(status))
    };
    let routes = Router::new()
        .route("/whoami", get(echo))
        .route("/api/v1/namespaces/shop/serviceaccounts/reader/token", post(issue))
        .route("/api/v1/namespaces/shop/serviceaccounts/plain/token", post(forbid));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(axum::serve(listener, routes).into_future());
    address
}

async fn cluster() -> Value {
    json!({"server": format!("http://{}", api_server().await)})
}

fn args_of(dir: &Path, cluster: &Value, user: &Value) -> KubernetesArgs {
    let kubeconfig = json!({
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "shop"}}],
        "clusters": [{"name": "test", "cluster": cluster}], "users": [{"name": "test", "user": user}],
    });
    std::fs::write(dir.join("kubeconfig"), kubeconfig.to_string()).unwrap();
    KubernetesArgs { kubeconfig: Some(dir.join("kubeconfig")), ..KubernetesArgs::default() }
}

async fn whoami(kubernetes: &Kubernetes) -> String {
    kubernetes.client.request_text(Request::get("/whoami").body(Vec::new()).unwrap()).await.unwrap()
}

async fn becomes(token: &mut watch::Receiver<String>, is_expected: impl FnMut(&String) -> bool) {
    tokio::time::timeout(Duration::from_secs(60), token.wait_for(is_expected))
        .await
        .expect("timed out: the token is renewed")
        .unwrap();
}

#[tokio::test]
async fn an_exec_plugin_runs_again_only_when_its_token_expires() {
    let dir = tempfile::tempdir().unwrap();
    let print = |token: &str, year: u32| {
        let credential =
            json!({"status": {"token": token, "expirationTimestamp": format!("{year}-01-01T00:00:00Z")}});
        std::fs::write(dir.path().join("next"), credential.to_string()).unwrap();
        std::fs::rename(dir.path().join("next"), dir.path().join("credential")).unwrap();
    };
    print("expiring", 2000);
    let exec = json!({"apiVersion": "client.authentication.k8s.io/v1", "command": "cat",
        "args": [dir.path().join("credential")]});
    let kubernetes =
        Kubernetes::login(&args_of(dir.path(), &cluster().await, &json!({"exec": exec}))).await.unwrap();
    let mut token = kubernetes.token_checked_every(Duration::from_millis(5)).await.unwrap();
    assert_eq!((whoami(&kubernetes).await.as_str(), kubernetes.namespace()), ("Bearer expiring", "shop"));
    print("renewed", 2999);
    becomes(&mut token, |token| token == "renewed").await;
    print("unnecessary", 2999);
    assert_eq!(whoami(&kubernetes).await, "Bearer renewed", "new port forwards use the same token");
}

#[tokio::test]
async fn a_rotated_token_file_is_read_again() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("token");
    std::fs::write(&path, "first\n").unwrap();
    let kubernetes =
        Kubernetes::login(&args_of(dir.path(), &cluster().await, &json!({"tokenFile": path}))).await.unwrap();
    assert_eq!(whoami(&kubernetes).await, "Bearer first");
    std::fs::write(&path, "second\n").unwrap();
    assert_eq!(whoami(&kubernetes).await, "Bearer second");
}

#[tokio::test]
async fn the_token_of_a_service_account_is_requested_again() {
    let dir = tempfile::tempdir().unwrap();
    let args = KubernetesArgs {
        service_account: "shop/reader".parse().ok(),
        ..args_of(dir.path(), &cluster().await, &json!({"token": "own"}))
    };
    let mut token =
        Kubernetes::login(&args).await.unwrap().token_checked_every(Duration::from_millis(5)).await.unwrap();
    becomes(&mut token, |token| token.starts_with("issued-") && token != "issued-0").await;
}

#[tokio::test]
async fn a_service_account_sends_its_own_token_only_if_it_cannot_request_one_for_siltstone() {
    for (account, is_exchanged) in [("reader", true), ("plain", false)] {
        let claims = json!({"sub": format!("system:serviceaccount:shop:{account}")}).to_string();
        let own = format!("e30.{}.signature", BASE64_URL_SAFE_NO_PAD.encode(claims));
        let dir = tempfile::tempdir().unwrap();
        let args = args_of(dir.path(), &cluster().await, &json!({"token": own}));
        let sent = Kubernetes::login(&args).await.unwrap().issue().await.unwrap().token;
        assert_eq!(sent, if is_exchanged { "issued-0" } else { own.as_str() });
    }
}

#[tokio::test]
async fn requests_go_through_the_proxy_of_the_kubeconfig() {
    let (server, proxy) = (api_server().await, TcpListener::bind("127.0.0.1:0").await.unwrap());
    let cluster = json!({"server": format!("http://{server}"),
        "proxy-url": format!("http://{}", proxy.local_addr().unwrap())});
    let (report, mut tunnel) = tokio::sync::oneshot::channel();
    tokio::spawn(async move {
        let (mut client, mut request) = (BufReader::new(proxy.accept().await.unwrap().0), String::new());
        while client.read_line(&mut request).await.unwrap() > "\r\n".len() {}
        report.send(request).unwrap();
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
        tokio::io::copy_bidirectional(&mut client, &mut TcpStream::connect(server).await.unwrap()).await
    });
    let dir = tempfile::tempdir().unwrap();
    let kubernetes =
        Kubernetes::login(&args_of(dir.path(), &cluster, &json!({"token": "own"}))).await.unwrap();
    assert_eq!(whoami(&kubernetes).await, "Bearer own");
    assert!(tunnel.try_recv().unwrap().starts_with(&format!("CONNECT {server} ")));
}

#[test]
fn the_proxy_variable_means_the_same_as_to_kubectl() {
    let used = |proxy: &str, variable: &str, server: &str| {
        as_kubectl_uses(proxy.parse().unwrap(), Some(variable), &server.parse().unwrap())
            .map(|proxy| proxy.to_string())
    };
    assert_eq!(
        used("proxy:3128", "proxy:3128", "https://api.example").as_deref(),
        Some("http://proxy:3128/")
    );
    for server in ["https://127.0.0.1:6443", "https://localhost:6443", "https://[::1]:6443"] {
        assert_eq!(used("http://proxy:3128", "http://proxy:3128", server), None);
        assert_eq!(
            used("socks5://bastion:1080", "http://proxy:3128", server).as_deref(),
            Some("socks5://bastion:1080/")
        );
    }
}
