//! Names the things that can be suspects.

use super::rollout::{NAME_ALPHABET, template_of};
use siltstone_query::{Expr, Field, Literal, Predicate};
use std::cmp::Ordering;
use std::fmt;

/// Where the name of a workload comes from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum NameSource {
    /// The deployment of its entries.
    Deployment,
    /// The pods of entries without a deployment, such as those of StatefulSets and Kubernetes events.
    Pod,
    /// Its callers' logs. It has no entries of its own.
    Callers,
}

/// A workload and its namespace. Equal names from different sources are the same workload.
#[derive(Clone, Debug)]
pub struct Workload {
    /// The namespace.
    pub namespace: String,
    /// Empty for entries with neither a deployment nor a pod.
    pub deployment: String,
    /// Where the name comes from.
    pub source: NameSource,
}

impl Workload {
    pub(crate) fn new(namespace: &str, name: &str, source: NameSource) -> Self {
        Self { namespace: namespace.to_owned(), deployment: name.to_owned(), source }
    }

    /// Selects its entries within the namespace.
    pub(crate) fn condition(&self) -> Expr {
        let (name, unnamed) = (&self.deployment, having(Field::Deployment, None));
        match self.source {
            _ if name.is_empty() => unnamed,
            NameSource::Pod => {
                let replicas = Expr::Field(Field::Pod, Predicate::Prefix(format!("{name}-")));
                Expr::And(vec![unnamed, Expr::Or(vec![having(Field::Pod, Some(name)), replicas])])
            }
            _ => having(Field::Deployment, Some(name)),
        }
    }

    /// Returns a query for its entries.
    pub(crate) fn query(&self) -> String {
        let namespace = Expr::Namespace(Predicate::Equals(Literal::bare(self.namespace.clone())));
        format!("{namespace} {}", self.condition())
    }
}

impl Ord for Workload {
    fn cmp(&self, other: &Self) -> Ordering {
        (&self.namespace, &self.deployment).cmp(&(&other.namespace, &other.deployment))
    }
}

impl PartialOrd for Workload {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Workload {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Workload {}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.deployment.is_empty() { &self.namespace } else { &self.deployment })
    }
}

/// Matches rows with this value of a field, or without the field if `value` is `None`.
pub(crate) fn having(field: Field, value: Option<&str>) -> Expr {
    match value {
        Some(value) => Expr::plainly_written(field, Predicate::Equals(Literal::bare(value.to_owned()))),
        None => Expr::Not(Box::new(Expr::Field(field, Predicate::Exists))),
    }
}

/// Removes what the controllers of Kubernetes append to a workload's name.
#[must_use]
pub fn workload_of_pod(pod: &str) -> &str {
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    match pod.rsplit_once('-') {
        Some((rest, end)) if end.len() == 5 && end.chars().all(|letter| NAME_ALPHABET.contains(letter)) => {
            let is_generated =
                |middle: &str| template_of(pod).is_some() || middle.len() == 8 && is_number(middle);
            rest.rsplit_once('-').filter(|(_, middle)| is_generated(middle)).map_or(rest, |(name, _)| name)
        }
        Some((name, ordinal)) if is_number(ordinal) => name,
        _ => pod,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pods_of_every_controller_name_their_workload() {
        for pod in [
            "my-store",
            "my-store-12",
            "my-store-x7k2p",
            "my-store-5d8f7c9b64-x7k2p",
            "my-store-29456781-x7k2p",
        ] {
            assert_eq!(workload_of_pod(pod), "my-store", "{pod}");
        }
    }
}
