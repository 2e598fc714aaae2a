//! Several `siltstone indexer` processes under one metadata group and on one store.

use super::group::Group;
use super::{Server, Signal, siltstone};
use std::ops::Index;
use tempfile::TempDir;

/// Indexers, numbered from 0 in start order: `indexers[0]` is a [`Server`]. All are killed on drop.
pub(crate) struct Indexers {
    /// `None` for one that was killed.
    servers: Vec<Option<Server>>,
    pub(crate) group: Group,
    store: String,
    variables: Vec<(String, String)>,
    dir: TempDir,
}

impl Indexers {
    /// Starts `count` indexers with these flags, on a directory store.
    pub(crate) fn start(count: usize, flags: &[&str]) -> Self {
        Self::start_on(None, &[], count, flags)
    }

    /// Like [`start`](Self::start), with a store URL and environment variables such as its credentials.
    pub(crate) fn start_on(
        store: Option<&str>,
        variables: &[(&str, &str)],
        count: usize,
        flags: &[&str],
    ) -> Self {
        let dir = TempDir::new().unwrap();
        let store = store.map_or_else(|| dir.path().join("objects").display().to_string(), str::to_owned);
        let variables =
            variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let mut indexers = Self { servers: Vec::new(), group: Group::start_three(), store, variables, dir };
        for _ in 0..count {
            indexers.add(flags);
        }
        indexers
    }

    /// Starts another indexer on an empty directory, with only these flags. Returns its number once it is
    /// ready.
    pub(crate) fn add(&mut self, flags: &[&str]) -> usize {
        self.add_with(flags, &[])
    }

    /// Like [`add`](Self::add), with further environment variables.
    pub(crate) fn add_with(&mut self, flags: &[&str], variables: &[(&str, &str)]) -> usize {
        let number = self.servers.len();
        let mut command =
            siltstone(&["indexer", "--listen", "127.0.0.1:0", "--listen-metrics", "127.0.0.1:0"]);
        command.args(["--group", &self.group.addresses(), "--store", &self.store]);
        command.arg("--data").arg(self.dir.path().join(format!("indexer-{number}")));
        command.env("SILTSTONE_USAGE_NAMESPACES", "100").envs(variables.iter().copied());
        self.servers.push(Some(Server::spawn(command.args(flags).envs(self.variables.clone()))));
        number
    }

    /// SIGKILL.
    pub(crate) fn kill(&mut self, number: usize) {
        self.servers[number].take().unwrap().kill();
    }

    pub(crate) fn signal(&mut self, number: usize, signal: Signal) {
        self.servers[number].as_mut().expect("it was not killed").process.signal(signal);
    }

    /// Returns the numbers of the indexers that were not killed.
    pub(crate) fn running(&self) -> impl Iterator<Item = usize> {
        (0..self.servers.len()).filter(|number| self.servers[*number].is_some())
    }

    /// Returns one sample of an indexer's metrics, named without the prefix:
    /// `store_requests_total{operation="put"}`.
    pub(crate) fn metric(&self, number: usize, sample: &str) -> f64 {
        let page = self[number].metrics();
        let name = format!("siltstone_indexer_{sample} ");
        page.lines()
            .find_map(|line| line.strip_prefix(&name))
            .unwrap_or_else(|| panic!("no {name}in\n{page}"))
            .parse()
            .unwrap()
    }

    /// Sums a sample over all running indexers.
    pub(crate) fn total(&self, sample: &str) -> f64 {
        self.running().map(|number| self.metric(number, sample)).sum()
    }
}

impl Index<usize> for Indexers {
    type Output = Server;

    fn index(&self, number: usize) -> &Server {
        self.servers[number].as_ref().expect("it was not killed")
    }
}
