//! The flags that say which Kubernetes, which cluster in it, and who asks.

use clap::Args;
use std::path::PathBuf;
use std::str::FromStr;

/// The flags that say which Kubernetes, which cluster in it, and who asks.
#[derive(Args, Debug, Clone, Default)]
pub struct KubernetesArgs {
    /// The cluster, as NAMESPACE/NAME of its SearchCluster. Left out: the only one there is.
    #[arg(long, env = "SILTSTONE_CLUSTER", global = true, value_name = "NS/NAME")]
    pub cluster: Option<NamespacedName>,
    /// Ask as this ServiceAccount, with a token that is made for it. Left out: as yourself, with the token of your kubeconfig.
    #[arg(long, global = true, value_name = "NS/NAME")]
    pub service_account: Option<NamespacedName>,
    /// The context of the kubeconfig. Left out: the current one.
    #[arg(long, global = true, value_name = "NAME")]
    pub context: Option<String>,
    /// The kubeconfig. Left out: what KUBECONFIG names, else ~/.kube/config.
    #[arg(long, global = true, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
}

/// The name of an object in its Kubernetes namespace.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NamespacedName {
    /// The Kubernetes namespace.
    pub namespace: String,
    /// The object.
    pub name: String,
}

impl FromStr for NamespacedName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.split_once('/') {
            Some((namespace, name)) if !namespace.is_empty() && !name.is_empty() && !name.contains('/') => {
                Ok(Self { namespace: namespace.to_owned(), name: name.to_owned() })
            }
            _ => Err("write NAMESPACE/NAME".to_owned()),
        }
    }
}

impl std::fmt::Display for NamespacedName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_its_namespace() {
        assert_eq!("obs/logs".parse::<NamespacedName>().expect("a name").to_string(), "obs/logs");
        for wrong in ["logs", "/logs", "obs/", "a/b/c", ""] {
            assert!(wrong.parse::<NamespacedName>().is_err(), "{wrong:?}");
        }
    }
}
