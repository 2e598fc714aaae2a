//! A metadata group whose members are processes, optionally behind proxies that can simulate a partition.

use super::proxy::Proxy;
use super::{Process, SILTSTONE, Signal, command, eventually, retry, siltstone, text};
use siltstone_core::CommitIndex;
use siltstone_format::command::{CommandBody, Rejection, Reply};
use siltstone_proto::metadata::v1 as pb;
use siltstone_proto::metadata::v1::group_client::GroupClient;
use std::collections::BTreeMap;
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;
use tempfile::TempDir;
use tokio::net::TcpSocket;
use tonic::Status;
use tonic::transport::Channel;

/// A group of processes. Members connect to each other through proxies, if there are any; clients connect
/// directly.
pub(crate) struct Group {
    pub(crate) dir: TempDir,
    pub(crate) members: BTreeMap<u64, Member>,
    /// The proxy in front of each member, by member ID.
    pub(crate) proxies: BTreeMap<u64, Proxy>,
    /// The members' ports, reserved while they are not running.
    ports: Vec<TcpSocket>,
    pub(crate) flags: Vec<String>,
    /// The binary that members are started with.
    pub(crate) program: String,
}

/// A member's process.
pub(crate) struct Member {
    pub(crate) id: u64,
    pub(crate) host: String,
    pub(crate) port: u16,
    /// A command prefix for starting the process.
    pub(crate) launcher: Vec<String>,
    pub(crate) process: Option<Process>,
}

impl Member {
    /// Returns the address for clients.
    pub(crate) fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }
}

impl Group {
    /// Starts a new group and waits until it has a responsive leader.
    pub(crate) async fn start(ids: &[u64], flags: &[&str]) -> Self {
        let mut group = Self::new(flags);
        for id in ids {
            group.place(*id).await;
        }
        group.spawn_all();
        group.leader(None).await;
        group
    }

    /// Three members without proxies, which are not started yet. Their logs are short, so that followers also
    /// install snapshots.
    pub(crate) fn of_three() -> Self {
        let mut group = Self::new(&["--snapshot-entries", "200"]);
        for id in [1, 2, 3] {
            group.reserve(id);
        }
        group
    }

    /// Like [`of_three`](Self::of_three), and starts them.
    pub(crate) fn start_three() -> Self {
        let mut group = Self::of_three();
        group.spawn_all();
        group
    }

    /// A group without members.
    pub(crate) fn new(flags: &[&str]) -> Self {
        Self {
            dir: TempDir::new().unwrap(),
            members: BTreeMap::new(),
            proxies: BTreeMap::new(),
            ports: Vec::new(),
            flags: flags.iter().map(ToString::to_string).collect(),
            program: SILTSTONE.to_owned(),
        }
    }

    /// Gives a member a port, and returns it. The socket is bound so that no other test gets the port, but it
    /// does not listen, so that the member can.
    pub(crate) fn reserve(&mut self, id: u64) -> u16 {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseaddr(true).unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let port = socket.local_addr().unwrap().port();
        self.ports.push(socket);
        let host = "127.0.0.1".to_owned();
        self.members.insert(id, Member { id, host, port, launcher: Vec::new(), process: None });
        port
    }

    /// Gives a member a port and a proxy.
    pub(crate) async fn place(&mut self, id: u64) {
        let port = self.reserve(id);
        self.proxies.insert(id, Proxy::start(port).await);
    }

    /// Returns the value for `--group`.
    pub(crate) fn addresses(&self) -> String {
        self.members.values().map(Member::address).collect::<Vec<_>>().join(",")
    }

    pub(crate) fn data(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("member-{id}"))
    }

    fn delay_file(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("delay-{id}"))
    }

    /// Makes a member's syncs slow: milliseconds, or `hang`.
    pub(crate) fn delay(&self, id: u64, delay: &str) {
        let next = self.delay_file(id).with_extension("next");
        std::fs::write(&next, delay).unwrap();
        std::fs::rename(next, self.delay_file(id)).unwrap();
    }

    pub(crate) fn member_list(&self) -> String {
        let member = |(id, member): (&u64, &Member)| {
            let proxy = self.proxies.get(id);
            format!(
                "{id}={}",
                proxy.map_or_else(|| member.address(), |proxy| format!("127.0.0.1:{}", proxy.port))
            )
        };
        self.members.iter().map(member).collect::<Vec<_>>().join(",")
    }

    /// Starts a member's process, and returns its ready line. `instead_of_members` replaces `--members`, for
    /// example to join a group.
    pub(crate) fn spawn(&mut self, id: u64, instead_of_members: &[&str]) -> String {
        let line = self.try_spawn(id, instead_of_members);
        assert!(line.contains("listens on"), "member {id} does not start: {line:?}");
        line
    }

    /// Like [`spawn`](Self::spawn), but the process may exit immediately. The line is then empty.
    pub(crate) fn try_spawn(&mut self, id: u64, instead_of_members: &[&str]) -> String {
        let member = &self.members[&id];
        let mut words = member.launcher.iter().chain([&self.program]);
        let mut serve = command(words.next().unwrap());
        serve.args(words).args(["metadata", "serve", "--id", &id.to_string(), "--listen", &member.address()]);
        serve.arg("--data").arg(self.data(id)).arg("--sync-delay-file").arg(self.delay_file(id));
        if instead_of_members.is_empty() {
            serve.args(["--members", &self.member_list()]);
        }
        let log = File::options().create(true).append(true).open(self.log_file(id)).unwrap();
        let mut process = Process::spawn(serve.args(instead_of_members).args(&self.flags).stderr(log));
        let line = process.line();
        *self.process(id) = Some(process);
        line
    }

    /// Starts the members that are not running.
    pub(crate) fn spawn_all(&mut self) {
        for id in self.members.keys().copied().collect::<Vec<_>>() {
            if self.process(id).is_none() {
                self.spawn(id, &[]);
            }
        }
    }

    fn process(&mut self, id: u64) -> &mut Option<Process> {
        &mut self.members.get_mut(&id).unwrap().process
    }

    fn log_file(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("member-{id}.log"))
    }

    /// Returns a member's stderr output.
    pub(crate) fn log(&self, id: u64) -> String {
        std::fs::read_to_string(self.log_file(id)).unwrap_or_default()
    }

    pub(crate) fn signal(&mut self, id: u64, signal: Signal) {
        self.process(id).as_mut().expect("the member runs").signal(signal);
    }

    /// SIGKILL.
    pub(crate) fn kill(&mut self, id: u64) {
        self.process(id).take().expect("the member runs").kill();
    }

    pub(crate) fn kill_all(&mut self) {
        self.members.values_mut().for_each(|member| member.process = None);
    }

    /// Waits for a member's process to exit, and returns its exit code.
    pub(crate) fn ended(&mut self, id: u64) -> Option<i32> {
        self.process(id).take().expect("the member ran").wait().code()
    }

    pub(crate) fn running(&self) -> Vec<u64> {
        self.members.values().filter(|member| member.process.is_some()).map(|member| member.id).collect()
    }

    pub(crate) async fn client(&self, id: u64) -> Option<GroupClient<Channel>> {
        let address = format!("http://{}", self.members[&id].address());
        let endpoint =
            tonic::transport::Endpoint::from_shared(address).unwrap().connect_timeout(Duration::from_secs(2));
        endpoint.timeout(Duration::from_secs(12)).connect().await.ok().map(GroupClient::new)
    }

    /// Returns a member's status, or `None` if it does not respond.
    pub(crate) async fn status(&self, id: u64) -> Option<pb::StatusResponse> {
        let mut client = self.client(id).await?;
        let mut request = tonic::Request::new(pb::StatusRequest {});
        request.set_timeout(Duration::from_secs(2));
        client.status(request).await.ok().map(tonic::Response::into_inner)
    }

    /// Returns a leader that is confirmed by a quorum.
    pub(crate) async fn leader(&self, except: Option<u64>) -> u64 {
        retry(async || {
            for id in self.running() {
                if Some(id) != except
                    && let Some(mut client) = self.client(id).await
                {
                    let mut request = tonic::Request::new(pb::ReadIndexRequest {});
                    request.set_timeout(Duration::from_secs(2));
                    let founded = self
                        .status(id)
                        .await
                        .is_some_and(|status| status.role == "leader" && status.incarnation != 0);
                    if founded && client.read_index(request).await.is_ok() {
                        return Ok(id);
                    }
                }
            }
            Err("the group has no leader")
        })
        .await
    }

    /// Puts a setting through a specific member.
    pub(crate) async fn put(&self, id: u64, key: &str, value: &[u8]) -> Result<u64, Status> {
        let mut client = self.client(id).await.ok_or_else(|| Status::unavailable("not reached"))?;
        put(&mut client, key, value).await
    }

    /// Puts a setting through the current leader, retrying until it is acknowledged.
    pub(crate) async fn put_at_leader(&self, key: &str, value: &[u8]) -> u64 {
        retry(async || {
            for id in self.running() {
                if let Ok(index) = self.put(id, key, value).await {
                    return Ok(index);
                }
            }
            Err(format!("no member accepts {key}"))
        })
        .await
    }

    /// Returns the log position of a setting's last change, or 0 if it does not exist. Sends the leader a
    /// change that is always rejected, so it is safe to retry.
    pub(crate) async fn changed_at(&self, key: &str) -> u64 {
        let body = CommandBody::PutSetting {
            key: key.to_owned(),
            value: None,
            expected: Some(CommitIndex(u64::MAX)),
        };
        let request = pb::ProposeRequest { command: body.encode().unwrap().into() };
        retry(async || {
            for id in self.running() {
                let Some(mut client) = self.client(id).await else { continue };
                let Ok(response) = client.propose(request.clone()).await else { continue };
                return match Reply::decode(&response.into_inner().reply).unwrap() {
                    Reply::Rejected(Rejection::SettingConflict { changed_at, .. }) => Ok(changed_at.0),
                    other => panic!("{other:?}"),
                };
            }
            Err(format!("no member reports whether it has {key}"))
        })
        .await
    }

    /// Whether the group has a setting.
    pub(crate) async fn holds(&self, key: &str) -> bool {
        self.changed_at(key).await != 0
    }

    /// Makes these members the voters, once the new ones have caught up.
    pub(crate) async fn vote(&self, voters: &str) -> String {
        let args: Vec<_> = ["members", "vote"].into_iter().chain(voters.split(' ')).collect();
        retry(async || match self.cli(&args) {
            (true, text) => Ok(text),
            (false, text) => Err(text),
        })
        .await
    }

    /// Waits until a member has applied a log position.
    pub(crate) async fn applied(&self, id: u64, index: u64) {
        let is_applied = async || self.status(id).await.is_some_and(|status| status.applied_index >= index);
        eventually(&format!("member {id} applies {index}"), is_applied).await;
    }

    /// Runs a CLI command against the group.
    pub(crate) fn cli(&self, args: &[&str]) -> (bool, String) {
        cli(args, &["--group", &self.addresses()])
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        self.kill_all();
        if std::thread::panicking() {
            self.members.keys().for_each(|id| println!("the log of member {id}:\n{}", self.log(*id)));
        }
    }
}

/// Runs a `siltstone metadata` command. Returns whether it succeeded, and all its output.
pub(crate) fn cli(args: &[&str], more: &[&str]) -> (bool, String) {
    let output = siltstone(&["metadata"]).args(args).args(more).output().unwrap();
    (output.status.success(), text(&[output.stdout, output.stderr].concat()))
}

/// Puts a setting.
pub(crate) async fn put(client: &mut GroupClient<Channel>, key: &str, value: &[u8]) -> Result<u64, Status> {
    let body = CommandBody::PutSetting { key: key.to_owned(), value: Some(value.to_vec()), expected: None };
    let response =
        client.propose(pb::ProposeRequest { command: body.encode().unwrap().into() }).await?.into_inner();
    match Reply::decode(&response.reply).unwrap() {
        Reply::Setting { changed_at } => Ok(changed_at.0),
        other => panic!("{other:?}"),
    }
}
