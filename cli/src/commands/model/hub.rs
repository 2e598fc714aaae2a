//! Downloads a model from Hugging Face or a mirror. Like its own clients, this reads `HF_ENDPOINT`,
//! `HF_TOKEN` and the proxy variables.

use super::name::HubName;
use crate::failure::Failure;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use reqwest::{Client, StatusCode};
use serde_json::Value;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

const ENDPOINT_DEFAULT: &str = "https://huggingface.co";
/// The timeout for connecting and for each read. A whole download may take much longer.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Size limits, far above those of any BERT model.
const SETTINGS_BYTES_MAX: u64 = 1 << 20;
const FILES: [(&str, u64); 2] = [("tokenizer.json", 1 << 27), ("model.safetensors", 1 << 32)];

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
}

/// Describes an error with its causes. The URL is omitted, because a redirect's may contain a signature.
fn describe(error: reqwest::Error) -> String {
    let error = error.without_url();
    let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |cause| cause.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

fn default_root() -> Option<PathBuf> {
    let data = variable("XDG_DATA_HOME")
        .map(PathBuf::from)
        .or_else(|| Some(std::env::home_dir()?.join(".local/share")))?;
    Some(data.join("siltstone/models"))
}

/// Older versions of sentence-transformers save a boolean for each mode, and newer ones a name or a list.
fn has_other_pooling(pooling: &[u8]) -> bool {
    let pooling: Value = serde_json::from_slice(pooling).unwrap_or_default();
    match &pooling["pooling_mode"] {
        Value::String(mode) => mode != "mean",
        Value::Array(modes) => modes.iter().any(|mode| mode.as_str() != Some("mean")),
        _ => pooling["pooling_mode_mean_tokens"] == false,
    }
}

/// The server does not apply such a projection, so its vectors would not be the model's.
fn has_dense_module(modules: &[u8]) -> bool {
    let modules: Vec<Value> = serde_json::from_slice(modules).unwrap_or_default();
    modules.iter().any(|module| module["type"].as_str().is_some_and(|kind| kind.ends_with(".Dense")))
}

struct Repository {
    client: Client,
    /// The URL that file names are appended to.
    base: String,
}

impl Repository {
    fn new(name: &HubName<'_>) -> Result<Self, String> {
        // This fails only if a provider is already installed.
        #[expect(deprecated, reason = "the alternative, aws-lc, is banned in deny.toml")]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut headers = HeaderMap::new();
        if let Some(token) = variable("HF_TOKEN") {
            let mut value = HeaderValue::from_str(&format!("Bearer {token}"))
                .map_err(|_| "HF_TOKEN contains invalid characters")?;
            value.set_sensitive(true);
            // The client removes this header when it follows a redirect to another host.
            headers.insert(AUTHORIZATION, value);
        }
        let client = Client::builder()
            .user_agent(concat!("siltstone/", env!("CARGO_PKG_VERSION")))
            .default_headers(headers);
        let client = client.connect_timeout(TIMEOUT).read_timeout(TIMEOUT).build().map_err(describe)?;
        let endpoint = variable("HF_ENDPOINT").unwrap_or_else(|| ENDPOINT_DEFAULT.to_owned());
        let HubName { owner, model, revision } = name;
        Ok(Self {
            client,
            base: format!("{}/{owner}/{model}/resolve/{revision}", endpoint.trim_end_matches('/')),
        })
    }

    /// Copies a file to `out`. Returns whether it exists.
    async fn copy(&self, file: &str, bytes_max: u64, out: &mut impl Write) -> Result<bool, String> {
        let failed = |error| format!("{file}: {}; check HF_ENDPOINT and the proxy settings", describe(error));
        let mut response = self.client.get(format!("{}/{file}", self.base)).send().await.map_err(failed)?;
        match response.status() {
            StatusCode::OK => {}
            StatusCode::NOT_FOUND => return Ok(false),
            status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => {
                return Err(format!(
                    "{file}: {status}; check the name, and set HF_TOKEN if the model is private or gated"
                ));
            }
            status => return Err(format!("{file}: {status}")),
        }
        let (progress, mut bytes) = (indicatif::ProgressBar::new_spinner(), 0);
        while let Some(chunk) = response.chunk().await.map_err(failed)? {
            bytes += chunk.len() as u64;
            if bytes > bytes_max {
                return Err(format!("{file} is larger than {bytes_max} bytes"));
            }
            out.write_all(&chunk).map_err(|error| format!("failed to write {file}: {error}"))?;
            progress.set_message(format!("{file}: {} MB", bytes / 1_000_000));
        }
        progress.finish_and_clear();
        Ok(true)
    }

    /// Returns `config.json` if it describes a supported model, so that the weights of another are never
    /// downloaded.
    async fn supported_config(&self) -> Result<Vec<u8>, String> {
        let (mut config, mut pooling) = (Vec::new(), Vec::new());
        if !self.copy("config.json", SETTINGS_BYTES_MAX, &mut config).await? {
            return Err("config.json was not found; check the name and the revision".to_owned());
        }
        let kind = serde_json::from_slice::<Value>(&config)
            .map_err(|error| format!("config.json: {error}"))?["model_type"]
            .clone();
        if kind != "bert" {
            return Err(format!("its model_type is {kind}, but only \"bert\" is supported"));
        }
        // The server would use mean pooling anyway, and compute poor vectors.
        self.copy("1_Pooling/config.json", SETTINGS_BYTES_MAX, &mut pooling).await?;
        if has_other_pooling(&pooling) {
            return Err("only models with mean pooling are supported".to_owned());
        }
        let mut modules = Vec::new();
        self.copy("modules.json", SETTINGS_BYTES_MAX, &mut modules).await?;
        if has_dense_module(&modules) {
            return Err("models with a Dense module after the pooling are not supported".to_owned());
        }
        Ok(config)
    }

    /// Downloads the model to `target`, which appears only when it is complete.
    async fn download(&self, target: &Path) -> Result<(), String> {
        let config = self.supported_config().await?;
        let parent = target.parent().unwrap_or(target);
        let failed = |error| format!("failed to write to {}: {error}", parent.display());
        let temporary =
            std::fs::create_dir_all(parent).and_then(|()| tempfile::tempdir_in(parent)).map_err(failed)?;
        // A subdirectory gets the usual permissions, which a server that runs as another user needs.
        let partial = temporary.path().join("model");
        let create = |file| std::fs::File::create(partial.join(file));
        let mut out = std::fs::create_dir(&partial).and_then(|()| create("config.json")).map_err(failed)?;
        out.write_all(&config).and_then(|()| out.sync_all()).map_err(failed)?;
        for (file, bytes_max) in FILES {
            let mut out = create(file).map_err(failed)?;
            if !self.copy(file, bytes_max, &mut out).await? {
                return Err(format!("the model has no {file}"));
            }
            out.sync_all().map_err(failed)?;
        }
        std::fs::rename(&partial, target).map_err(failed)
    }
}

/// Returns the absolute path of a model's directory. An earlier download is never replaced, because a server
/// may be using it.
pub(super) async fn download(name: &HubName<'_>, root: Option<&Path>) -> Result<PathBuf, Failure> {
    let root = root.map(Path::to_owned).or_else(default_root).and_then(|root| std::path::absolute(root).ok());
    let root = root
        .ok_or_else(|| Failure::usage("failed to find a directory for the model; specify --download-dir"))?;
    // The server names a model after its directory.
    let target = root.join(name.owner).join(name.revision).join(name.model);
    if !target.is_dir() {
        let downloaded = async { Repository::new(name)?.download(&target).await }.await;
        downloaded.map_err(|reason| {
            Failure::failed(format!("failed to download {}/{}: {reason}", name.owner, name.model))
        })?;
    }
    Ok(target)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_pooling_is_detected_in_both_formats() {
        for (pooling, expected) in [
            ("", false),
            (r#"{"pooling_mode_mean_tokens": true}"#, false),
            (r#"{"pooling_mode_mean_tokens": false}"#, true),
            (r#"{"pooling_mode": "mean"}"#, false),
            (r#"{"pooling_mode": "cls"}"#, true),
            (r#"{"pooling_mode": ["mean", "max"]}"#, true),
        ] {
            assert_eq!(has_other_pooling(pooling.as_bytes()), expected, "{pooling}");
        }
    }

    #[test]
    fn a_dense_module_is_detected() {
        assert!(has_dense_module(br#"[{"type": "sentence_transformers.models.Dense"}]"#));
        assert!(!has_dense_module(br#"[{"type": "sentence_transformers.models.Normalize"}]"#));
        assert!(!has_dense_module(b""));
    }
}
