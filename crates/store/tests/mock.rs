//! Mock HTTP servers on loopback, for responses that a real server rarely sends.

use crate::authority::Authority;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;

/// Starts a server that computes each response from the lower-cased request, and returns its URL.
pub(crate) fn server(handler: impl Fn(&str) -> String + Send + 'static) -> String {
    format!("http://{}", listen(move |mut stream| respond(&mut stream, &handler)))
}

/// Like [`server`], with TLS.
pub(crate) fn tls_server(authority: &Authority, handler: impl Fn(&str) -> String + Send + 'static) -> String {
    let tls = tls_config(authority);
    format!("https://{}", listen(move |stream| respond(&mut secure(&tls, stream), &handler)))
}

/// Starts a proxy that accepts tunnels to `target`, and then acts as that TLS server itself.
pub(crate) fn proxy(
    authority: &Authority,
    target: SocketAddr,
    handler: impl Fn(&str) -> String + Send + 'static,
) -> SocketAddr {
    let tls = tls_config(authority);
    listen(move |mut stream| {
        let is_expected = |request: &str| request.starts_with(&format!("connect {target} "));
        respond(&mut stream, &|request| {
            format!("HTTP/1.1 {}\r\n\r\n", if is_expected(request) { "200 OK" } else { "403 Forbidden" })
        })?;
        respond(&mut secure(&tls, stream), &handler)
    })
}

fn listen(serve: impl Fn(TcpStream) -> io::Result<()> + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    // The thread ends with the test process, and ignores clients that disconnect.
    std::thread::spawn(move || listener.incoming().flatten().for_each(|stream| drop(serve(stream))));
    address
}

fn tls_config(authority: &Authority) -> Arc<ServerConfig> {
    let (certificate, key) = authority.identity("server", "127.0.0.1");
    let (certificate, key) =
        (CertificateDer::from_pem_file(certificate).unwrap(), PrivateKeyDer::from_pem_file(key).unwrap());
    #[expect(deprecated, reason = "the alternative, aws-lc, is banned in deny.toml")]
    let builder = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions();
    Arc::new(builder.unwrap().with_no_client_auth().with_single_cert(vec![certificate], key).unwrap())
}

fn secure(tls: &Arc<ServerConfig>, stream: TcpStream) -> StreamOwned<ServerConnection, TcpStream> {
    StreamOwned::new(ServerConnection::new(tls.clone()).unwrap(), stream)
}

fn respond(stream: &mut (impl Read + Write), handler: &dyn Fn(&str) -> String) -> io::Result<()> {
    let mut reader = BufReader::new(&mut *stream);
    let mut request = String::new();
    while reader.read_line(&mut request)? > "\r\n".len() {}
    request.make_ascii_lowercase();
    let body_len = request
        .lines()
        .find_map(|line| line.strip_prefix("content-length:"))
        .map_or(0, |len| len.trim().parse().unwrap());
    reader.take(body_len).read_to_string(&mut request)?;
    stream.write_all(handler(&request.to_ascii_lowercase()).as_bytes())?;
    stream.flush()
}

pub(crate) fn error_response(status: &str, headers: &str, code: &str) -> String {
    let body = format!("<?xml version=\"1.0\"?><Error><Code>{code}</Code><Message>said so</Message></Error>");
    format!("HTTP/1.1 {status}\r\n{headers}Content-Length: {}\r\nConnection: close\r\n\r\n{body}", body.len())
}

/// The headers that GCS and Azure send with every object.
pub(crate) const OBJECT_HEADERS: &str =
    "ETag: \"1\"\r\nLast-Modified: Mon, 02 Mar 2026 04:00:00 GMT\r\nConnection: close\r\n";

pub(crate) fn success(body: &str) -> String {
    format!("HTTP/1.1 200 OK\r\n{OBJECT_HEADERS}Content-Length: {}\r\n\r\n{body}", body.len())
}
