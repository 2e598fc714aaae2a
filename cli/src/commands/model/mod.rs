//! model list, add, use, remove.

#[cfg(feature = "hub")]
mod hub;
mod name;

use super::compare::compare;
use crate::args::{ModelAddArgs, ModelCommand, ModelIdArgs, ModelListArgs, ModelUseArgs};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::{Screen, grouped};
use name::HubName;
use serde_json::json;
use siltstone_proto::v1::{
    AddModelRequest, ListModelsRequest, ModelStatus, RemoveModelRequest, UseModelRequest,
};
use std::time::Duration;

/// Interval between checks of the embedding progress.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn model(command: &ModelCommand, screen: &mut Screen) -> Result<(), Failure> {
    match command {
        ModelCommand::List(args) => list(args, screen).await,
        ModelCommand::Add(args) => add(args, screen).await,
        ModelCommand::Compare(args) => compare(args, screen).await,
        ModelCommand::Use(args) => serve(args, screen).await,
        ModelCommand::Remove(args) => remove(args, screen).await,
    }
}

async fn list(args: &ModelListArgs, screen: &mut Screen) -> Result<(), Failure> {
    let models =
        connect(&args.server).await?.admin().list_models(ListModelsRequest {}).await?.into_inner().models;
    if args.output.has_records() {
        let records = models.iter().map(|model| {
            json!({
                "id": model.id, "dimension": model.dimension, "source": model.source, "serves": model.serves,
                "vectors": model.vectors,
                "vector_bytes": model.vector_bytes, "patterns_waiting": model.patterns_waiting,
                "is_complete": model.is_complete,
            })
        });
        let columns = "id,serves,is_complete,dimension,vectors,patterns_waiting,vector_bytes,source";
        return screen.records(args.output, columns, records);
    }
    let width = models.iter().map(|model| model.id.len()).chain([5]).max().unwrap_or(5);
    screen.line(&format!(
        "{:<width$} {:<8} {:>9} {:>12} {:>9} {:>9}  {}",
        "MODEL", "STATE", "DIMENSION", "VECTORS", "WAITING", "MB", "SOURCE"
    ))?;
    for model in &models {
        screen.line(&format!(
            "{:<width$} {:<8} {:>9} {:>12} {:>9} {:>9.1}  {}",
            model.id,
            state_of(model),
            model.dimension,
            grouped(model.vectors),
            grouped(model.patterns_waiting),
            model.vector_bytes as f64 / 1e6,
            if model.source.is_empty() { "built in" } else { &model.source },
        ))?;
    }
    Ok(())
}

const fn state_of(model: &ModelStatus) -> &'static str {
    match (model.serves, model.is_complete) {
        (true, _) => "serving",
        (false, true) => "ready",
        (false, false) => "filling",
    }
}

/// Returns what to send to the server: the directory of a model that was downloaded, or else the argument
/// itself.
async fn source_of(args: &ModelAddArgs, screen: &mut Screen) -> Result<String, Failure> {
    match HubName::parse(&args.path) {
        None => Ok(args.path.clone()),
        #[cfg(feature = "hub")]
        Some(name) => {
            let path =
                hub::download(&name, args.download_dir.as_deref()).await?.to_string_lossy().into_owned();
            screen
                .note(&format!("the model is in {path}; every server must be able to read it at that path"));
            Ok(path)
        }
        #[cfg(not(feature = "hub"))]
        Some(_) => {
            let _ = (screen, &args.download_dir);
            Err(Failure::usage(format!(
                "failed to download {}: {}",
                args.path,
                siltstone_core::feature_disabled("model downloads")
            )))
        }
    }
}

async fn add(args: &ModelAddArgs, screen: &mut Screen) -> Result<(), Failure> {
    let client = connect(&args.server).await?;
    let path = source_of(args, screen).await?;
    let response = client.admin().add_model(AddModelRequest { path }).await?.into_inner();
    let Some(model) = response.model else {
        return Err(Failure::failed("failed to add the model: the server's response contains no model"));
    };
    screen.line(&model.id)?;
    screen.flush()?;
    if !args.wait {
        screen.note(&format!(
            "computing its vectors; check progress with `siltstone model list`, then run `siltstone model \
             use {}`",
            model.id
        ));
        return Ok(());
    }
    let progress = indicatif::ProgressBar::new_spinner();
    let started = std::time::Instant::now();
    loop {
        let models = client.admin().list_models(ListModelsRequest {}).await?.into_inner().models;
        let Some(now) = models.into_iter().find(|known| known.id == model.id) else {
            return Err(Failure::failed(format!(
                "model {} was removed while its vectors were being computed",
                model.id
            )));
        };
        if now.is_complete {
            progress.finish_and_clear();
            let seconds = started.elapsed().as_secs_f64();
            screen.note(&format!(
                "{} pattern vectors in {seconds:.1} s; run `siltstone model use {}` to use them for queries",
                grouped(now.vectors),
                now.id
            ));
            return Ok(());
        }
        let rate = now.vectors as f64 / started.elapsed().as_secs_f64().max(0.001);
        progress.set_message(format!(
            "{} patterns done, {} waiting, {rate:.0}/s",
            grouped(now.vectors),
            grouped(now.patterns_waiting)
        ));
        progress.tick();
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn serve(args: &ModelUseArgs, screen: &mut Screen) -> Result<(), Failure> {
    let request = UseModelRequest { id: args.id.clone(), force: args.force };
    connect(&args.server).await?.admin().use_model(request).await?;
    screen.note(&format!("queries now use {}", args.id));
    Ok(())
}

async fn remove(args: &ModelIdArgs, screen: &mut Screen) -> Result<(), Failure> {
    connect(&args.server).await?.admin().remove_model(RemoveModelRequest { id: args.id.clone() }).await?;
    screen.note(&format!("removed {} and its vectors", args.id));
    Ok(())
}
