//! `siltstone fields`: the field names of namespaces.

use super::query::suggest_namespaces;
use crate::args::{Output, ServerArgs};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::{self, Screen, printable};
use clap::Args;
use serde_json::json;
use siltstone_proto::v1::{FieldsRequest, QuerySpec};

#[derive(Args, Debug)]
pub(crate) struct FieldsArgs {
    /// Namespaces whose fields to list: shop, shop,bank or 'team-*'. Can be repeated.
    #[arg(long, short, value_name = "NS", required = true, value_delimiter = ',')]
    pub namespace: Vec<String>,
    /// List the fields of this named index. Default: the built-in index.
    #[arg(long, value_name = "NAME")]
    index: Option<String>,
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

pub(crate) async fn fields(args: &FieldsArgs, screen: &mut Screen) -> Result<(), Failure> {
    let spec = QuerySpec {
        namespaces: args.namespace.iter().map(|name| name.trim().to_owned()).collect(),
        index: args.index.clone().unwrap_or_default(),
        ..QuerySpec::default()
    };
    let client = connect(&args.server).await?;
    let mut response = client.search().fields(FieldsRequest { spec: Some(spec) }).await?.into_inner();
    suggest_namespaces(&client, args.output, response.info.as_mut()).await;
    if args.output.has_records() {
        screen.records(args.output, "name", response.names.iter().map(|name| json!({"name": name})))?;
    } else {
        response.names.iter().try_for_each(|name| screen.line(&printable(name.as_bytes())))?;
    }
    response.info.iter().for_each(|info| output::remarks(screen, info));
    Ok(())
}
