//! Mutual TLS: every side shows a certificate of the cluster's own authority, or there is none of it at all.

use siltstone_tls::{Authorities, ClientFiles, ClientTls, Fault, ServerFiles, ServerTls};
use std::path::PathBuf;

pub use siltstone_tls::TlsError;

/// The files of mutual TLS, in PEM. They may be renewed at any time: each new connection has what they hold then.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TlsFiles {
    /// The authorities that certificates of the other side must come from.
    pub authority: PathBuf,
    /// This side's certificate, with those between it and the authority.
    pub certificate: PathBuf,
    /// Its key.
    pub key: PathBuf,
    /// The name that members' certificates carry; where there is none, the host that is dialled.
    pub server_name: Option<String>,
}

impl TlsFiles {
    pub(crate) fn server(&self) -> Result<ServerTls, TlsError> {
        ServerTls::open(ServerFiles { certificate: self.certificate.clone(), key: self.key.clone(), clients: Some(self.authority.clone()) })
    }

    /// What a caller connects with.
    ///
    /// # Errors
    /// [`TlsError`] names the file that is not read, or does not hold what it should.
    pub fn client(&self) -> Result<ClientTls, TlsError> {
        ClientTls::open(ClientFiles {
            authorities: Authorities::File(self.authority.clone()),
            identity: Some((self.certificate.clone(), self.key.clone())),
            server_name: self.server_name.clone(),
        })
    }
}

/// Without what the libraries below say of every error before they say which.
#[must_use]
pub fn without_preface(text: &str) -> String {
    text.replace("transport error: ", "").trim_end_matches(": transport error").to_owned()
}

/// Whether all that is known is that a connection ended: one that was good may end like that, and one that was refused.
pub(crate) fn is_mere_end(reason: &str) -> bool {
    Fault::of(reason) == Some(Fault::MereEnd)
}

/// What a failure to connect to a member likely means where TLS is in it, and which flag mends it.
#[must_use]
pub fn tls_hint(reason: &str, speaks_tls: bool) -> Option<&'static str> {
    let fault = Fault::of(reason);
    if !speaks_tls {
        // Older members say nothing that is understood: each side sees bytes that mean nothing to it, and what comes of that depends on who hangs up.
        let wants_tls = matches!(fault, Some(Fault::WantsTls | Fault::MereEnd)) || reason.contains("invalid size");
        return wants_tls.then_some("perhaps the other side wants TLS: give --tls-ca, --tls-cert and --tls-key");
    }
    Some(match fault? {
        Fault::SpeaksPlainly | Fault::WantsTls => {
            "the other side does not seem to speak TLS: leave out --tls-ca, --tls-cert and --tls-key here, or give them there as well"
        }
        Fault::NoHttp2 => "something else than a member of the group answers there",
        Fault::OtherName => "the other side's certificate is for another name: dial that name, or say with --tls-name which one it carries",
        Fault::NotValidNow => "the other side's certificate is not valid now: renew the one that it is given with --tls-cert",
        Fault::OtherAuthority => "the other side's certificate comes from another authority than the one in --tls-ca",
        Fault::OwnExpired => "this side's certificate has expired: renew the one in --tls-cert",
        Fault::OwnMissing | Fault::OwnRefused => {
            "the other side knows another authority than the one that made this side's certificate: give one of its authority with --tls-cert and --tls-key"
        }
        Fault::MereEnd => {
            "perhaps the other side does not take this side's certificate: see that the one in --tls-cert is of its authority, and has not expired"
        }
    })
}
