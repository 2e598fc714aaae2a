//! Tests rotating certificates and tokens while a process is running.

use crate::authority::Authority;
use siltstone_client::{Authorities, Client, ClientConfig, ClientError};
use siltstone_core::ErrorKind;
use siltstone_node::{NodeConfig, Process, ProcessConfig};
use siltstone_proto::v1::{CountRequest, LogEntry, QuerySpec, StatusRequest, TailRequest, WriteRequest};
use siltstone_tls::ServerFiles;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, pem::PemObject};
use tokio_rustls::rustls::{self, RootCertStore};

/// The timeout for anything that a test waits for.
const BOUND: Duration = Duration::from_secs(60);

const ADMIN: &str = r#"{"token": "admin-admin-admin", "principal": "admin", "read": ["*"], "write": ["*"], "administer": ["*"]}"#;
const READER: &str = r#"{"token": "reader-reader-reader", "principal": "alice", "read": ["shop"]}"#;

/// A running process, and what clients need to connect to it.
struct Served {
    process: Process,
    authority: Arc<Authority>,
    tokens: PathBuf,
}

impl Served {
    async fn start(data: &Path) -> Self {
        let authority = Arc::new(Authority::new());
        let (certificate, key) = authority.identity("server", "127.0.0.1");
        let tokens = data.join("tokens.json");
        std::fs::write(&tokens, format!("[{ADMIN}, {READER}]")).unwrap();
        let tls = Some(ServerFiles { certificate, key, clients: None });
        let config = ProcessConfig::new(NodeConfig::dev(data.join("node")), "127.0.0.1:0".parse().unwrap());
        let process =
            Process::start(ProcessConfig { tls, tokens: Some(tokens.clone()), ..config }).await.unwrap();
        Self { process, authority, tokens }
    }

    fn config(&self, token: &str) -> ClientConfig {
        let authorities = Authorities::File(self.authority.file());
        ClientConfig {
            authorities,
            token: Some(token.to_owned()),
            ..ClientConfig::new(format!("https://{}", self.process.grpc))
        }
    }

    async fn client(&self, token: &str) -> Client {
        Client::connect(&self.config(token)).await.unwrap()
    }
}

fn spec() -> Option<QuerySpec> {
    Some(QuerySpec { namespaces: vec!["shop".to_owned()], query: "order".to_owned(), ..QuerySpec::default() })
}

async fn count(client: &Client) -> Result<u64, ClientError> {
    Ok(client.search().count(CountRequest { spec: spec() }).await?.into_inner().count)
}

async fn write(client: &Client) {
    let entry = |number| LogEntry {
        namespace: "shop".into(),
        body: format!("order {number} placed").into_bytes().into(),
        ..LogEntry::default()
    };
    let request =
        WriteRequest { entries: (0..10).map(entry).collect(), flush: true, ..WriteRequest::default() };
    assert_eq!(client.ingest().write(request).await.unwrap().into_inner().accepted, 10);
}

async fn get_ready<S: AsyncRead + AsyncWrite + Unpin>(mut stream: S) -> String {
    stream.write_all(b"GET /ready HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").await.unwrap();
    let mut response = Vec::new();
    // A server may close the connection without a TLS close_notify.
    let _ = stream.read_to_end(&mut response).await;
    String::from_utf8_lossy(&response).into_owned()
}

async fn over_tls(authority: &Authority, address: SocketAddr) -> tokio_rustls::client::TlsStream<TcpStream> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(authority.file()).unwrap()).unwrap();
    #[expect(deprecated, reason = "the alternative, aws-lc, is banned in deny.toml")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config =
        rustls::ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let connector = TlsConnector::from(Arc::new(config.with_root_certificates(roots).with_no_client_auth()));
    connector
        .connect(ServerName::from(address.ip()), TcpStream::connect(address).await.unwrap())
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_call_fails_while_the_certificate_is_renewed() {
    let data = tempfile::tempdir().unwrap();
    let test = async {
        let served = Served::start(data.path()).await;
        let old = served.client("admin-admin-admin").await;
        write(&old).await;
        for _ in 0..10 {
            let authority = served.authority.clone();
            let renewed = tokio::task::spawn_blocking(move || authority.identity("server", "127.0.0.1"));
            loop {
                let is_renewed = renewed.is_finished();
                assert_eq!(
                    count(&served.client("reader-reader-reader").await).await,
                    Ok(10),
                    "a new connection"
                );
                if is_renewed {
                    break;
                }
            }
            renewed.await.unwrap();
            assert_eq!(count(&old).await, Ok(10), "a connection of before");
            let response = get_ready(over_tls(&served.authority, served.process.http).await).await;
            assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
        }
        // A plaintext request gets an error that explains that the port uses TLS.
        let response = get_ready(TcpStream::connect(served.process.http).await.unwrap()).await;
        assert!(
            response.starts_with("HTTP/1.1 400 ") && response.contains("this address speaks TLS"),
            "{response}"
        );
        let result = Client::connect(&ClientConfig::new(served.process.grpc)).await.map(|_| ());
        assert!(matches!(result, Err(ClientError::WantsTls { .. })), "{result:?}");
        served.process.shutdown().await;
    };
    tokio::time::timeout(BOUND, test).await.expect("it takes seconds");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revoked_token_stops_working_within_seconds() {
    let data = tempfile::tempdir().unwrap();
    let test = async {
        let served = Served::start(data.path()).await;
        let (admin, reader) =
            (served.client("admin-admin-admin").await, served.client("reader-reader-reader").await);
        write(&admin).await;
        assert_eq!(count(&reader).await, Ok(10));
        let mut tail =
            reader.search().tail(TailRequest { spec: spec(), backlog: 1 }).await.unwrap().into_inner();
        assert_eq!(tail.message().await.unwrap().unwrap().rows.len(), 1);
        std::fs::write(&served.tokens, format!("[{ADMIN}]")).unwrap();
        let rejected = loop {
            match count(&reader).await {
                Ok(_) => tokio::time::sleep(Duration::from_millis(50)).await,
                Err(error) => break error,
            }
        };
        assert!(
            rejected.kind() == ErrorKind::PermissionDenied && rejected.to_string().contains("unknown token"),
            "{rejected}"
        );
        assert_eq!(
            tail.message().await.unwrap_err().code(),
            tonic::Code::Unauthenticated,
            "what follows arrivals ends, too"
        );

        std::fs::write(&served.tokens, "[{").unwrap();
        let problems = loop {
            let problems = admin.admin().status(StatusRequest {}).await.unwrap().into_inner().problems;
            if problems.is_empty() {
                tokio::time::sleep(Duration::from_millis(50)).await
            } else {
                break problems;
            }
        };
        assert!(problems[0].contains("tokens.json"), "{problems:?}");
        served.process.shutdown().await;
    };
    tokio::time::timeout(BOUND, test).await.expect("it takes seconds");
}
