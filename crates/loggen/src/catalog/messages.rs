//! Parses the message files.
//!
//! A line is `WEIGHT SEVERITY MESSAGE`, optionally with ` @@ name=value name=value` for attributes; `[name]`
//! begins a section, `#` a comment.

use crate::rng::Rng;
use crate::template::Template;

/// The severity names used in the files and in entries.
const SEVERITIES: [&str; 6] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];

/// A message that a workload writes.
#[derive(Clone, Debug)]
pub(crate) struct Message {
    pub(crate) severity: &'static str,
    pub(crate) body: Template,
    pub(crate) attributes: Vec<(&'static str, Template)>,
}

/// The situation in which a message is written.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Section {
    /// At any time.
    Background,
    /// In a request that succeeds, and in one that fails.
    Request,
    Failed,
    /// When a pod starts and stops: all of them, in order.
    Startup,
    Shutdown,
    /// In a burst specific to the workload.
    Burst,
    /// In each of the incidents.
    Pool,
    Rollout,
    Disk,
    Cert,
    Redis,
    Kafka,
    /// When incidents are resolved.
    CertFixed,
    RolledBack,
    DiskFixed,
    /// Kubernetes events for a pod: all of them, in order.
    PodNew,
    PodGone,
    Evicted,
}

impl Section {
    fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "background" => Self::Background,
            "request" => Self::Request,
            "failed" => Self::Failed,
            "startup" => Self::Startup,
            "shutdown" => Self::Shutdown,
            "burst" => Self::Burst,
            "pool" => Self::Pool,
            "rollout" => Self::Rollout,
            "disk" => Self::Disk,
            "cert" => Self::Cert,
            "redis" => Self::Redis,
            "kafka" => Self::Kafka,
            "certfixed" => Self::CertFixed,
            "rolledback" => Self::RolledBack,
            "diskfixed" => Self::DiskFixed,
            "podnew" => Self::PodNew,
            "podgone" => Self::PodGone,
            "evicted" => Self::Evicted,
            _ => return None,
        })
    }
}

/// The number of sections.
const SECTIONS: usize = Section::Evicted as usize + 1;

/// The messages of one workload.
#[derive(Clone, Debug, Default)]
pub(crate) struct WorkloadMessages {
    messages: Vec<Message>,
    /// For each section, the cumulative weights and message indexes.
    weights: [Vec<(u64, usize)>; SECTIONS],
}

impl WorkloadMessages {
    /// Parses message files.
    ///
    /// # Errors
    /// Returns the invalid line and the reason.
    pub(crate) fn read(files: &[&'static str]) -> Result<Self, String> {
        let mut sections = Self::default();
        for file in files {
            let mut section = Section::Background;
            for line in file.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
                if let Some(name) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
                    section = Section::from_name(name).ok_or_else(|| format!("unknown section {name}"))?;
                } else {
                    sections.add(section, line).map_err(|what| format!("{line}: {what}"))?;
                }
            }
        }
        Ok(sections)
    }

    fn add(&mut self, section: Section, line: &'static str) -> Result<(), String> {
        let mut words = line.splitn(3, ' ');
        let mut word = || words.next().ok_or("expected WEIGHT SEVERITY MESSAGE");
        let weight: u64 = word()?.parse().map_err(|_| "the weight is not a number")?;
        let severity = word()?;
        let severity = SEVERITIES.into_iter().find(|known| *known == severity).ok_or("unknown severity")?;
        let (body, attributes) =
            word()?.split_once(" @@ ").unwrap_or((line.splitn(3, ' ').nth(2).unwrap_or_default(), ""));
        let attributes = attributes
            .split_ascii_whitespace()
            .map(|attribute| {
                let (name, value) =
                    attribute.split_once('=').ok_or("expected attributes of the form name=value")?;
                Ok((name, Template::parse(value)?))
            })
            .collect::<Result<_, String>>()?;
        let weights = &mut self.weights[section as usize];
        weights.push((weights.last().map_or(0, |(sum, _)| *sum) + weight, self.messages.len()));
        self.messages.push(Message { severity, body: Template::parse(body)?, attributes });
        Ok(())
    }

    pub(crate) fn has(&self, section: Section) -> bool {
        !self.weights[section as usize].is_empty()
    }

    /// Picks a weighted random message from a section, or `None` if it is empty.
    pub(crate) fn choose(&self, section: Section, rng: &mut Rng) -> Option<usize> {
        let weights = &self.weights[section as usize];
        let chosen = rng.below(weights.last()?.0);
        Some(weights[weights.partition_point(|(sum, _)| *sum <= chosen)].1)
    }

    /// The messages of a section, in order.
    pub(crate) fn all(&self, section: Section) -> impl Iterator<Item = usize> {
        self.weights[section as usize].iter().map(|(_, message)| *message)
    }

    pub(crate) fn message(&self, message: usize) -> &Message {
        &self.messages[message]
    }
}
