//! Address parsing and connection setup.

use crate::client::{CONNECT_TIMEOUT, ClientConfig};
use crate::error::{ClientError, innermost};
use crate::greeting::greet;
use siltstone_core::with_causes;
use siltstone_tls::{Authorities, ClientFiles, ClientTls, TlsFault};
use std::net::{Ipv6Addr, SocketAddr};
use std::time::Duration;
use tonic::transport::{Channel, Endpoint};

/// Interval between keep-alive pings on an idle connection.
const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(20);

/// The default server port, suggested when an address has none.
const PORT_DEFAULT: u16 = 7070;

/// Makes connections to one `HOST:PORT`.
#[derive(Clone)]
pub(crate) struct Dialler {
    address: String,
    endpoint: Endpoint,
    tls: Option<ClientTls>,
}

impl Dialler {
    /// Creates one dialler per configured address. If any address uses TLS, all must, so that the token is
    /// never sent in plaintext by mistake.
    pub(crate) fn all_of(config: &ClientConfig) -> Result<Vec<Self>, ClientError> {
        let ClientConfig { address, authorities, server_name, .. } = config;
        let addresses = || address.split(',').map(str::trim);
        let prefers_tls = *authorities != Authorities::System;
        let any_speaks_tls =
            addresses().any(|address| target_of(address, prefers_tls).is_ok_and(|target| target.speaks_tls));
        let mut diallers = Vec::new();
        for address in addresses() {
            let wrong = |reason| ClientError::Address { address: address.to_owned(), reason };
            let Target { uri, speaks_tls } = target_of(address, any_speaks_tls)?;
            if speaks_tls != any_speaks_tls {
                return Err(wrong("the other addresses use TLS".to_owned()));
            }
            let endpoint = endpoint_of(uri).map_err(|error| wrong(error.to_string()))?;
            diallers.push(Self { address: address.to_owned(), endpoint, tls: None });
        }
        if any_speaks_tls {
            let files = ClientFiles {
                authorities: authorities.clone(),
                identity: None,
                server_name: server_name.clone(),
            };
            let tls =
                ClientTls::open(files).map_err(|error| ClientError::Trust { reason: error.to_string() })?;
            diallers.iter_mut().for_each(|dialler| dialler.tls = Some(tls.clone()));
        }
        Ok(diallers)
    }

    /// `HOST:PORT`
    pub(crate) fn place(&self) -> &str {
        self.endpoint.uri().authority().map_or("", |authority| authority.as_str())
    }

    /// Whether the host is a name, whose addresses may change.
    pub(crate) fn is_name(&self) -> bool {
        self.place().parse::<SocketAddr>().is_err()
    }

    /// Connects without retrying, and verifies that a server responds.
    pub(crate) async fn connect(&self, call_timeout: Option<Duration>) -> Result<Channel, ClientError> {
        let Self { address, endpoint, tls } = self;
        let endpoint = match call_timeout {
            Some(timeout) => endpoint.clone().timeout(timeout),
            None => endpoint.clone(),
        };
        let connected = siltstone_tls::connect(endpoint, tls.as_ref()).await;
        let channel = connected.map_err(|error| {
            if let Some(fault) = TlsFault::of(&with_causes(&error))
                .filter(|fault| tls.is_some() && *fault != TlsFault::MereEnd)
            {
                return ClientError::of_fault(address, fault, innermost(&error));
            }
            let cause = std::error::Error::source(&error).map_or_else(|| error.to_string(), innermost);
            ClientError::Unreachable { address: address.clone(), cause }
        })?;
        greet(&channel, address, tls.is_some()).await?;
        Ok(channel)
    }

    /// Returns a channel to one address of the host. Certificates and proxies still use the host name.
    /// Returns `None` if the address is not valid in a URI.
    pub(crate) fn lazy_channel(&self, address: SocketAddr) -> Option<Channel> {
        let direct = endpoint_of(format!("http://{address}")).ok()?;
        Some(match &self.tls {
            Some(tls) => tls.connect_lazy_at(self.endpoint.clone(), direct.uri().clone()),
            None => direct.origin(self.endpoint.uri().clone()).connect_lazy(),
        })
    }
}

fn endpoint_of(uri: String) -> Result<Endpoint, tonic::transport::Error> {
    Ok(Endpoint::from_shared(uri)?
        .connect_timeout(CONNECT_TIMEOUT)
        .http2_keep_alive_interval(KEEP_ALIVE_EVERY))
}

/// A parsed address.
#[derive(PartialEq, Eq, Debug)]
struct Target {
    /// Always with `http://`: TLS comes from [`ClientTls`].
    uri: String,
    speaks_tls: bool,
}

fn target_of(address: &str, prefers_tls: bool) -> Result<Target, ClientError> {
    let (scheme, place) =
        address.split_once("://").unwrap_or((if prefers_tls { "https" } else { "http" }, address));
    let place = place.trim_end_matches('/');
    let speaks_tls = scheme.eq_ignore_ascii_case("https");
    if !speaks_tls && !scheme.eq_ignore_ascii_case("http") {
        return Err(ClientError::Address {
            address: address.to_owned(),
            reason: format!("unsupported scheme {scheme}"),
        });
    }
    if let Some(right) = with_port(place) {
        let before = &address[..address.find("://").map_or(0, |at| at + 3)];
        return Err(ClientError::NoPort { address: address.to_owned(), right: format!("{before}{right}") });
    }
    Ok(Target { uri: format!("http://{place}"), speaks_tls })
}

/// Suggests the address with a port if it has none. Otherwise the HTTP default port would be used, where no
/// server listens.
fn with_port(place: &str) -> Option<String> {
    let is_port = |text: &str| text.parse::<u16>().is_ok_and(|port| port > 0);
    let (host, port) = place.rsplit_once(':').unwrap_or((place, ""));
    if place.parse::<Ipv6Addr>().is_ok() {
        // Without brackets, the last group is ambiguous. Treat it as a port if it has four or more digits.
        let is_meant = port.len() > 3 && is_port(port) && host.parse::<Ipv6Addr>().is_ok();
        return Some(if is_meant { format!("[{host}]:{port}") } else { format!("[{place}]:{PORT_DEFAULT}") });
    }
    if is_port(port) && !host.is_empty() {
        return None;
    }
    // The colons of an IPv6 address are inside brackets.
    let host = if place.ends_with(']') { place } else { host };
    Some(format!("{}:{PORT_DEFAULT}", if host.is_empty() { "localhost" } else { host }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_specifies_host_port_and_tls() {
        for (address, uri, speaks_tls) in [
            ("127.0.0.1:7070", "http://127.0.0.1:7070", false),
            ("HTTP://[::1]:7070/", "http://[::1]:7070", false),
            ("https://logs:7070", "http://logs:7070", true),
            ("https://[::1]:7070", "http://[::1]:7070", true),
        ] {
            assert_eq!(
                target_of(address, false).expect("an address"),
                Target { uri: uri.to_owned(), speaks_tls },
                "{address}"
            );
        }
        let target = |address| target_of(address, true).expect("an address");
        assert!(
            target("logs:7070").speaks_tls && !target("http://logs:7070").speaks_tls,
            "who names an authority means TLS"
        );
        assert!(matches!(target_of("ftp://logs:1", true),
                Err(ClientError::Address { reason, .. }) if reason == "unsupported scheme ftp"));
    }

    #[test]
    fn address_without_port_suggests_the_port() {
        for (address, expected) in [
            ("logs", "logs:7070"),
            ("localhost:", "localhost:7070"),
            ("localhost:grpc", "localhost:7070"),
            ("10.0.0.7/", "10.0.0.7:7070"),
            ("http://logs", "http://logs:7070"),
            ("https://logs.example.com/", "https://logs.example.com:7070"),
            ("::1", "[::1]:7070"),
            ("::1:7070", "[::1]:7070"),
            ("[::1]", "[::1]:7070"),
            ("https://[2001:db8::7]", "https://[2001:db8::7]:7070"),
            ("2001:db8::7", "[2001:db8::7]:7070"),
            (":7070", "localhost:7070"),
            ("", "localhost:7070"),
        ] {
            let Err(ClientError::NoPort { right, .. }) = target_of(address, false) else {
                panic!("{address:?} is taken")
            };
            assert_eq!(right, expected, "{address:?}");
            assert!(target_of(&right, false).is_ok(), "{right}");
        }
    }
}
