//! Which servers answer: names are resolved again and again, and each address is asked for its health.
//!
//! A paused process and a lost machine close no connection. Only silence shows them.

use crate::client::CONNECT_TIMEOUT;
use crate::dial::Dialler;
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::Code;
use tonic::transport::Channel;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

/// Together these two are how long a silent server goes unnoticed.
const PROBE_EVERY: Duration = Duration::from_millis(400);
const PROBE_TIMEOUT: Duration = Duration::from_millis(1_200);

const RESOLVE_EVERY: Duration = Duration::from_secs(2);

/// The addresses of `HOST:PORT`; none where they can't be found out.
pub(crate) type Resolver = Arc<dyn Fn(String) -> BoxFuture<'static, Vec<SocketAddr>> + Send + Sync>;

pub(crate) fn system_resolver() -> Resolver {
    Arc::new(|place| {
        Box::pin(async move {
            match timeout(CONNECT_TIMEOUT, tokio::net::lookup_host(place)).await {
                Ok(Ok(addresses)) => addresses.collect(),
                _ => Vec::new(),
            }
        })
    })
}

/// Whether addresses are those of several servers. One of IPv4 and one of IPv6, as `localhost` has, are taken for one.
pub(crate) fn are_several(addresses: &[SocketAddr]) -> bool {
    addresses.iter().any(|one| addresses.iter().any(|other| one != other && one.is_ipv4() == other.is_ipv4()))
}

/// A connection to one server.
struct Connection {
    address: SocketAddr,
    channel: Channel,
    calls: AtomicUsize,
    /// Whether its name still has this address. If not, it ends its calls and gets new ones only where nobody else answers.
    is_listed: Arc<AtomicBool>,
}

#[derive(Default)]
struct Health {
    answering: Vec<Arc<Connection>>,
    has_any_answered: bool,
}

impl Health {
    fn has(&self, connection: &Arc<Connection>) -> bool {
        self.answering.iter().any(|other| Arc::ptr_eq(other, connection))
    }

    /// Says whether that is news.
    fn set(&mut self, connection: &Arc<Connection>, answers: bool) -> bool {
        let is_news = self.has(connection) != answers;
        if is_news {
            self.answering.retain(|other| !Arc::ptr_eq(other, connection));
            self.answering.extend(answers.then(|| connection.clone()));
            self.has_any_answered = true;
        }
        is_news
    }
}

/// The servers behind some addresses. They are watched until this is dropped.
pub(crate) struct Servers {
    health: watch::Sender<Health>,
    turn: AtomicUsize,
    _tasks: JoinSet<()>,
}

/// A server that was chosen for a call. The call counts as under way until this is dropped.
pub(super) struct Chosen {
    servers: Arc<Servers>,
    connection: Arc<Connection>,
}

impl Servers {
    pub(crate) fn watch(diallers: &[Dialler], resolver: &Resolver) -> Self {
        let (health, mut tasks) = (watch::Sender::new(Health::default()), JoinSet::new());
        let is_alone = diallers.len() == 1;
        for dialler in diallers.iter().filter(|dialler| !is_alone || dialler.is_name()) {
            tasks.spawn(follow_name(dialler.clone(), is_alone, resolver.clone(), health.clone()));
        }
        // Programs that make one call each do not all begin with the same server.
        Self { health, turn: AtomicUsize::new(std::process::id() as usize), _tasks: tasks }
    }

    pub(super) fn has_any_answered(&self) -> bool {
        self.health.borrow().has_any_answered
    }

    /// Waits until a server answers.
    pub(crate) async fn ready(&self) {
        self.until(|health| !health.answering.is_empty()).await;
    }

    async fn until(&self, holds: impl FnMut(&Health) -> bool) {
        // It fails only without a sender, and here is one.
        let _ = self.health.subscribe().wait_for(holds).await;
    }

    /// Of those that answer and were not tried, the one with the fewest calls. Equals take turns.
    pub(super) fn choose(self: &Arc<Self>, tried: &[SocketAddr]) -> Option<Chosen> {
        let health = self.health.borrow();
        let first = self.turn.fetch_add(1, Ordering::Relaxed).checked_rem(health.answering.len())?;
        let (before, after) = health.answering.split_at(first);
        let untried = after.iter().chain(before).filter(|connection| !tried.contains(&connection.address));
        let connection = untried.min_by_key(|one| (!one.is_listed.load(Ordering::Relaxed), one.calls.load(Ordering::Relaxed)))?.clone();
        connection.calls.fetch_add(1, Ordering::Relaxed);
        Some(Chosen { servers: self.clone(), connection })
    }
}

impl Chosen {
    pub(super) fn address(&self) -> SocketAddr {
        self.connection.address
    }

    pub(super) fn channel(&self) -> Channel {
        self.connection.channel.clone()
    }

    /// Waits until it is silent while another answers. Where all are silent, the fault may be ours, and giving up gains nothing.
    pub(super) async fn lost(&self) {
        self.servers.until(|health| !health.answering.is_empty() && !health.has(&self.connection)).await;
    }
}

impl Drop for Chosen {
    fn drop(&mut self) {
        self.connection.calls.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Has every address of a name watched. A name that is given alone is left alone until it has several.
async fn follow_name(dialler: Dialler, is_alone: bool, resolver: Resolver, health: watch::Sender<Health>) {
    let (mut listed, mut tasks) = (BTreeMap::<SocketAddr, Arc<AtomicBool>>::new(), JoinSet::new());
    loop {
        let addresses = resolver(dialler.place().to_owned()).await;
        // While the name service is away, the last addresses hold.
        if !addresses.is_empty() && (!is_alone || !listed.is_empty() || are_several(&addresses)) {
            for (_, is_listed) in listed.extract_if(.., |address, _| !addresses.contains(address)) {
                is_listed.store(false, Ordering::Relaxed);
            }
            for address in addresses {
                listed.entry(address).or_insert_with(|| {
                    let is_listed = Arc::new(AtomicBool::new(true));
                    tasks.spawn(follow_server(dialler.clone(), address, is_listed.clone(), health.clone()));
                    is_listed
                });
            }
        }
        while tasks.try_join_next().is_some() {}
        sleep(RESOLVE_EVERY).await;
    }
}

async fn follow_server(dialler: Dialler, address: SocketAddr, is_listed: Arc<AtomicBool>, health: watch::Sender<Health>) {
    while is_listed.load(Ordering::Relaxed) {
        let Some(channel) = dialler.lazy_channel(address) else { return };
        let connection = Arc::new(Connection { address, channel, calls: AtomicUsize::new(0), is_listed: is_listed.clone() });
        let tell = |answers| health.send_if_modified(|health| health.set(&connection, answers));
        while is_listed.load(Ordering::Relaxed) || connection.calls.load(Ordering::Relaxed) > 0 {
            let mut probe = std::pin::pin!(answers(connection.channel.clone()));
            let mut answer = timeout(PROBE_TIMEOUT, &mut probe).await;
            if answer.is_err() {
                tell(false);
                answer = timeout(CONNECT_TIMEOUT, probe).await;
            }
            // TCP tries a silent connection ever more seldom: a new one finds a server that is back sooner.
            let Ok(answers) = answer else { break };
            tell(answers);
            sleep(PROBE_EVERY).await;
        }
        tell(false);
    }
}

/// Whether a server is there. One that is not well may still answer some calls, and a proxy before it may not pass the question on.
async fn answers(channel: Channel) -> bool {
    match HealthClient::new(channel).check(HealthCheckRequest::default()).await {
        Ok(_) => true,
        Err(status) => matches!(status.code(), Code::Unimplemented | Code::NotFound | Code::Unauthenticated | Code::PermissionDenied),
    }
}
