//! Stub for `kubernetes` in builds without that feature. Every command fails with an explanation.

use crate::args::{AccessArg, Cli};
use crate::failure::Failure;
use crate::output::Screen;
use clap::Args;
use siltstone_access::Authorizer;
use siltstone_core::{Clock, feature_disabled};
use std::ffi::OsString;
use std::sync::Arc;

/// Accepts any arguments.
#[derive(Args, Debug)]
pub(crate) struct AnyArgs {
    #[arg(hide = true, trailing_var_arg = true, allow_hyphen_values = true)]
    _words: Vec<OsString>,
}

pub(crate) type OperatorArgs = AnyArgs;
pub(crate) type KubectlArgs = AnyArgs;

/// This build never acts as a plugin, regardless of the binary's name.
pub(crate) const fn plugin() -> Option<Cli> {
    None
}

pub(crate) async fn access(_: AccessArg) -> Result<Arc<dyn Authorizer>, Failure> {
    Err(Failure::usage(format!("cannot use Kubernetes access control: {}", feature_disabled("Kubernetes"))))
}

pub(crate) async fn operator(_: OperatorArgs) -> Result<(), Failure> {
    Err(Failure::usage(format!("cannot run the operator: {}", feature_disabled("Kubernetes"))))
}

pub(crate) async fn kubectl(_: KubectlArgs, _: &dyn Clock, _: &mut Screen) -> Result<(), Failure> {
    Err(Failure::usage(format!("cannot search through Kubernetes: {}", feature_disabled("Kubernetes"))))
}
