use super::*;
use std::sync::Arc;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::time_provider::TimeProvider;
use tokio_rustls::rustls::{
    ClientConfig, ClientConnection, Error, RootCertStore, ServerConfig, ServerConnection,
};

const START: &str = "2026-12-24T17:00:00Z";

fn start() -> Timestamp {
    START.parse().unwrap()
}

fn names(more: &[&str]) -> BTreeSet<String> {
    ["logs.obs.svc", "*.logs-metadata.obs.svc", "localhost", "127.0.0.1"]
        .iter()
        .chain(more)
        .map(|name| (*name).to_owned())
        .collect()
}

/// The Secrets stored in Kubernetes.
#[derive(Clone, Default)]
struct Secrets {
    authority: Option<SecretData>,
    certificate: Option<SecretData>,
}

impl Secrets {
    fn step(&self, names: &BTreeSet<String>, now: Timestamp) -> CertificateStep {
        next_step(self.authority.as_ref(), self.certificate.as_ref(), names, now).unwrap()
    }

    /// Performs one write, like an operator that is killed after each.
    fn write(&mut self, names: &BTreeSet<String>, now: Timestamp) -> Option<&'static str> {
        match self.step(names, now) {
            CertificateStep::WriteAuthority(data) => self.authority = Some(data),
            CertificateStep::WriteCertificate(data) => {
                self.certificate = Some(data);
                return Some("certificate");
            }
            CertificateStep::Rest { until, expires } => {
                assert!(
                    until > now && expires > until,
                    "{now}: rests until {until}, and the first certificate ends {expires}"
                );
                return None;
            }
            CertificateStep::Brought { .. } => panic!("the operator made it"),
        }
        Some("authority")
    }

    fn settle(&mut self, names: &BTreeSet<String>, now: Timestamp) -> Vec<&'static str> {
        let mut writes = Vec::new();
        while let Some(write) = self.write(names, now) {
            writes.push(write);
            assert!(writes.len() < 9, "it goes round in circles: {writes:?}");
        }
        writes
    }

    fn trusted(&self) -> usize {
        text(self.certificate.as_ref().unwrap(), TRUSTED).matches("BEGIN CERTIFICATE").count()
    }
}

fn fresh() -> Secrets {
    let mut secrets = Secrets::default();
    assert_eq!(secrets.settle(&names(&[]), start()), ["authority", "certificate"]);
    secrets
}

#[derive(Debug)]
struct At(Timestamp);

impl TimeProvider for At {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(std::time::Duration::from_secs(self.0.as_second().unsigned_abs())))
    }
}

fn provider() -> Arc<CryptoProvider> {
    #[expect(deprecated, reason = "the alternative, aws-lc, is banned in deny.toml")]
    Arc::new(ring::default_provider())
}

fn roots(data: &SecretData) -> Arc<RootCertStore> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(&data[TRUSTED].0) {
        roots.add(certificate.unwrap()).unwrap();
    }
    Arc::new(roots)
}

fn shown(data: &SecretData) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
    let chain = CertificateDer::pem_slice_iter(&data[CERTIFICATE].0).collect::<Result<_, _>>().unwrap();
    (chain, PrivateKeyDer::from_pem_slice(&data[KEY].0).unwrap())
}

/// Runs a mutual TLS handshake between a client with one Secret and a server with another.
fn shake_hands(client: &SecretData, server: &SecretData, name: &str, now: Timestamp) -> Result<(), Error> {
    let (chain, key) = shown(server);
    let verifier = WebPkiClientVerifier::builder_with_provider(roots(server), provider()).build().unwrap();
    let server = ServerConfig::builder_with_details(provider(), Arc::new(At(now)))
        .with_safe_default_protocol_versions()?;
    let mut server = ServerConnection::new(Arc::new(
        server.with_client_cert_verifier(verifier).with_single_cert(chain, key)?,
    ))?;
    let (chain, key) = shown(client);
    let config = ClientConfig::builder_with_details(provider(), Arc::new(At(now)))
        .with_safe_default_protocol_versions()?;
    let config = config.with_root_certificates(roots(client)).with_client_auth_cert(chain, key)?;
    let mut client = ClientConnection::new(Arc::new(config), ServerName::try_from(name.to_owned()).unwrap())?;
    while client.is_handshaking() || server.is_handshaking() {
        let mut bytes = Vec::new();
        while client.wants_write() {
            client.write_tls(&mut bytes).unwrap();
        }
        server.read_tls(&mut bytes.as_slice()).unwrap();
        server.process_new_packets()?;
        let mut bytes = Vec::new();
        while server.wants_write() {
            server.write_tls(&mut bytes).unwrap();
        }
        client.read_tls(&mut bytes.as_slice()).unwrap();
        client.process_new_packets()?;
    }
    Ok(())
}

/// Checks that pods that have reloaded their Secret and pods that have not can connect to each other.
fn all_can_talk(old: &SecretData, new: &SecretData, now: Timestamp) {
    for (client, server) in [(old, new), (new, old), (new, new)] {
        shake_hands(client, server, "logs-metadata-1-0.logs-metadata.obs.svc", now).unwrap();
    }
}

#[test]
fn new_cluster_gets_ca_and_one_shared_certificate() {
    let secrets = fresh();
    let data = secrets.certificate.unwrap();
    for name in ["logs.obs.svc", "logs-metadata-1-0.logs-metadata.obs.svc", "localhost", "127.0.0.1"] {
        shake_hands(&data, &data, name, start()).unwrap();
    }
    shake_hands(&data, &data, "logs.other.svc", start()).unwrap_err();
    assert!(!data.contains_key(SIGNS), "pods never see the key of the authority");
}

#[test]
fn certificates_of_another_cluster_are_rejected() {
    let (one, other) = (fresh().certificate.unwrap(), fresh().certificate.unwrap());
    shake_hands(&one, &other, "logs.obs.svc", start()).unwrap_err();
    // Trusting another CA does not make a certificate trusted by it.
    let mut liar = one.clone();
    liar.insert(TRUSTED.to_owned(), other[TRUSTED].clone());
    shake_hands(&liar, &other, "logs.obs.svc", start()).unwrap_err();
}

#[test]
fn a_certificate_is_renewed_after_sixty_days_by_the_same_authority() {
    let mut secrets = fresh();
    let CertificateStep::Rest { until, expires } = secrets.step(&names(&[]), start()) else {
        panic!("there is nothing to do")
    };
    assert_eq!((until, expires), (start() + days(60), start() + days(90)));
    let before = secrets.certificate.clone().unwrap();
    assert_eq!(secrets.settle(&names(&[]), until), ["certificate"]);
    let renewed = secrets.certificate.unwrap();
    assert!(renewed[KEY] != before[KEY] && renewed[TRUSTED] == before[TRUSTED]);
    all_can_talk(&before, &renewed, until);
    shake_hands(&before, &renewed, "logs.obs.svc", expires + days(1)).unwrap_err();
}

#[test]
fn changed_names_or_lost_or_corrupt_certificate_trigger_reissue() {
    let mut secrets = fresh();
    let more = names(&["logs.example.org"]);
    assert_eq!(secrets.settle(&more, start()), ["certificate"]);
    let data = secrets.certificate.clone().unwrap();
    shake_hands(&data, &data, "logs.example.org", start()).unwrap();
    secrets.certificate = None;
    assert_eq!(secrets.settle(&more, start()), ["certificate"]);
    secrets.certificate.as_mut().unwrap().remove(KEY);
    assert_eq!(secrets.settle(&more, start()), ["certificate"]);
    let error = next_step(secrets.authority.as_ref(), None, &names(&["schön"]), start()).unwrap_err();
    assert!(error.to_string().contains("schön"), "{error}");
}

/// Runs a CA rotation from its first write to its end, and returns its duration.
fn change_of_authority(mut secrets: Secrets, mut now: Timestamp) -> SignedDuration {
    let begun = now;
    let first = secrets.authority.clone().map(|data| text(&data, TRUSTED));
    let mut most_trusted = 0;
    loop {
        let before = secrets.certificate.clone().unwrap();
        match secrets.write(&names(&[]), now) {
            Some(_) => all_can_talk(&before, secrets.certificate.as_ref().unwrap(), now),
            None => {
                let CertificateStep::Rest { until, .. } = secrets.step(&names(&[]), now) else {
                    panic!("it rested just now")
                };
                if until.duration_since(now) > days(2) {
                    break;
                }
                now = until;
            }
        }
        most_trusted = most_trusted.max(secrets.trusted());
    }
    assert_eq!(
        (most_trusted, secrets.trusted()),
        (2, 1),
        "both are trusted for a time, then the new one alone"
    );
    assert_ne!(first, secrets.authority.map(|data| text(&data, TRUSTED)));
    now.duration_since(begun)
}

#[test]
fn pods_stay_connected_during_ca_rotation() {
    let mut secrets = fresh();
    let late = start() + AUTHORITY_SIGNS;
    // The current certificate is a few days old when the CA's signing period ends.
    secrets.settle(&names(&[]), late - days(5));
    assert_eq!(change_of_authority(secrets, late), days(2));
}

#[test]
fn a_lost_authority_is_replaced_without_a_broken_connection() {
    let mut secrets = fresh();
    secrets.authority = None;
    assert_eq!(change_of_authority(secrets.clone(), start() + days(3)), days(2));
    // The same, with a certificate that is a few days overdue for renewal.
    assert_eq!(change_of_authority(secrets.clone(), start() + days(65)), days(2));
    // The CA's Secret exists, but its key is corrupt.
    secrets = fresh();
    secrets.authority.as_mut().unwrap().insert(SIGNS.to_owned(), ByteString(b"no key".to_vec()));
    assert_eq!(change_of_authority(secrets, start() + days(3)), days(2));
}

#[test]
fn certificates_recover_after_years_of_operator_downtime() {
    for lose in [false, true] {
        let mut secrets = fresh();
        if lose {
            secrets.authority = None;
        }
        let now = start() + days(4000);
        secrets.settle(&names(&[]), now);
        let data = secrets.certificate.unwrap();
        shake_hands(&data, &data, "logs.obs.svc", now).unwrap();
    }
}

#[test]
fn user_provided_certificates_are_never_overwritten() {
    let theirs: SecretData =
        [(CERTIFICATE.to_owned(), ByteString(b"x".to_vec())), (KEY.to_owned(), ByteString(b"x".to_vec()))]
            .into();
    let step = next_step(None, Some(&theirs), &names(&[]), start()).unwrap();
    assert_eq!(step, CertificateStep::Brought { missing: vec![TRUSTED] });
    let error = next_step(Some(&theirs), None, &names(&[]), start()).unwrap_err();
    assert!(matches!(error, CertificateError::AuthorityNotOurs));
}

#[test]
fn step_debug_output_contains_no_key() {
    let step = Secrets::default().step(&names(&[]), start());
    assert_eq!(format!("{step:?}"), "WriteAuthority");
}
