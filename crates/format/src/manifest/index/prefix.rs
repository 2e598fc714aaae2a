//! Prefixes of an entry's key, `namespace/deployment/pod/container`.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The number of components of a key.
pub(super) const KEY_COMPONENTS: usize = 4;

/// A prefix of keys. It is stored by component, because the name of a namespace can contain a slash.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct KeyPrefix {
    /// The leading components, which must be equal.
    pub whole: Vec<String>,
    /// The start of the next component. Empty matches any.
    pub partial: String,
}

impl KeyPrefix {
    /// Parses `shop/` (a namespace), `shop/web/` (a deployment) or `shop/web` (all deployments that start
    /// with `web`). `*` matches every key. If the text starts with `namespace` and a slash, that is the first
    /// component, even if it has a `CLUSTER/` qualifier.
    #[must_use]
    pub fn parse(text: &str, namespace: Option<&str>) -> Self {
        let qualified = namespace
            .and_then(|namespace| Some((namespace, text.strip_prefix(namespace)?.strip_prefix('/')?)));
        let rest = qualified.map_or(text, |(_, rest)| rest);
        let mut whole: Vec<String> = qualified
            .iter()
            .map(|(namespace, _)| *namespace)
            .chain(rest.split('/'))
            .map(str::to_owned)
            .collect();
        let last = whole.pop().unwrap_or_default();
        Self { whole, partial: last.strip_suffix('*').unwrap_or(&last).to_owned() }
    }

    /// Returns the only namespace that the prefix can match, or `None` if it is a prefix of namespace names.
    #[must_use]
    pub fn namespace(&self) -> Option<&str> {
        self.whole.first().map(String::as_str)
    }

    /// Whether a key starts with this prefix. Given only the first components of a key, whether it can.
    #[must_use]
    pub fn matches(&self, key: &[&str]) -> bool {
        self.whole.iter().zip(key).all(|(own, other)| own == other)
            && key.get(self.whole.len()).is_none_or(|next| next.starts_with(&self.partial))
    }
}

impl fmt::Display for KeyPrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.whole.iter().try_for_each(|component| write!(f, "{component}/"))?;
        f.write_str(if self.whole.is_empty() && self.partial.is_empty() { "*" } else { &self.partial })
    }
}
