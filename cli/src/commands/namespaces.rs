//! `siltstone namespaces`: the namespaces that the caller can read.

use crate::args::{Output, StatusArgs};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::{Screen, grouped};
use serde_json::json;
use siltstone_proto::v1::StatusRequest;

pub(crate) async fn namespaces(args: &StatusArgs, screen: &mut Screen) -> Result<(), Failure> {
    let status = connect(&args.server).await?.admin().status(StatusRequest {}).await?.into_inner();
    if status.namespaces.is_empty() {
        screen.note("there are no namespaces that you have permission to read");
    }
    let mut namespaces = status.namespaces.iter();
    match args.output {
        Output::Json | Output::Csv => {
            let records =
                namespaces.map(|namespace| json!({"name": namespace.name, "entries": namespace.rows}));
            screen.records(args.output, "name,entries", records)
        }
        Output::Raw => namespaces.try_for_each(|namespace| screen.line(&namespace.name)),
        Output::Table => {
            let width =
                namespaces.clone().map(|namespace| namespace.name.len()).fold("NAMESPACE".len(), usize::max);
            let mut line = |name: &str, entries: &str| screen.line(&format!("{name:<width$}  {entries:>15}"));
            line("NAMESPACE", "ENTRIES")?;
            namespaces.try_for_each(|namespace| line(&namespace.name, &grouped(namespace.rows)))
        }
    }
}
