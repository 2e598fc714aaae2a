//! BERT-style sentence transformers, loaded from a directory with `config.json`, `tokenizer.json` and
//! `model.safetensors`. Uses mean pooling and normalization (Reimers and Gurevych, "Sentence-BERT", 2019).
//!
//! Padding and truncation settings in `tokenizer.json` are overridden: texts are truncated to [`TOKENS_MAX`]
//! and not padded.
//!
//! Not handled here: other architectures and pooling methods (the error names what was found), downloads, and
//! accelerators.

mod activation;
mod bert;
mod config;
mod matrix;
mod weights;

use crate::{EmbedError, Embedder, PATTERN_TEXT_RULE};
use bert::Bert;
use config::Config;
use serde_json::{Value, json};
use siltstone_core::ModelId;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use tokenizers::{EncodeOptions, Encoding, Override, Tokenizer, TruncationParams};
use xxhash_rust::xxh3::Xxh3;

/// Maximum tokens per text, including the start and end markers. Almost all patterns are shorter, and
/// inference time grows with the length.
pub const TOKENS_MAX: usize = 64;

/// Maximum tokens per batch. Large enough for efficient matrix products, and small enough that activations
/// stay in cache (1,024 tokens × 1,536 numbers × 4 bytes = 6 MiB for the widest layer of small models).
const BATCH_TOKENS_MAX: usize = 1_024;

/// The files of a model.
pub struct TransformerFiles<'a> {
    /// `config.json`.
    pub config: &'a [u8],
    /// `tokenizer.json`.
    pub tokenizer: &'a [u8],
    /// `model.safetensors`.
    pub weights: &'a [u8],
}

/// A loaded transformer.
pub struct Transformer {
    id: ModelId,
    tokenizer: Tokenizer,
    options: EncodeOptions,
    bert: Bert,
}

impl Transformer {
    /// Loads a model from a directory. See [`Transformer::from_files`].
    ///
    /// # Errors
    /// Also returns [`EmbedError::Model`] if a file cannot be read.
    pub fn open(name: &str, directory: &Path) -> Result<Self, EmbedError> {
        let read = |file: &str| {
            let path = directory.join(file);
            std::fs::read(&path).map_err(|error| EmbedError::Model {
                name: name.to_owned(),
                detail: format!(
                    "cannot read {} ({error}): a model directory must contain config.json, tokenizer.json \
                     and model.safetensors",
                    path.display()
                ),
            })
        };
        let (config, tokenizer, weights) =
            (read("config.json")?, read("tokenizer.json")?, read("model.safetensors")?);
        Self::from_files(
            name,
            &TransformerFiles { config: &config, tokenizer: &tokenizer, weights: &weights },
        )
    }

    /// Loads a model. Its id is `NAME-DIGEST+pRULE`, with a digest of the files, so vectors of different
    /// models are never mixed, whatever their names.
    ///
    /// # Errors
    /// [`EmbedError::Model`], naming the file and the problem: corrupt or truncated data, an unsupported
    /// architecture, weights that are missing, not finite or shaped differently than the configuration
    /// specifies, or a tokenizer with more tokens than the weights.
    pub fn from_files(name: &str, files: &TransformerFiles<'_>) -> Result<Self, EmbedError> {
        let broken = |file: &str, detail: String| EmbedError::Model {
            name: name.to_owned(),
            detail: format!("{file}: {detail}"),
        };
        let config = Config::parse(files.config).map_err(|error| broken("config.json", error.to_string()))?;
        let tokenizer = read_tokenizer(files.tokenizer).map_err(|error| broken("tokenizer.json", error))?;
        let tokens = tokenizer.get_vocab(true).map(|(_, id)| id).max().map_or(0, |last| last as usize + 1);
        if tokens == 0 || tokens > config.vocab_size {
            let detail = format!(
                "vocabulary mismatch: the tokenizer has {tokens} tokens, the model has {}",
                config.vocab_size
            );
            return Err(broken("tokenizer.json", detail));
        }
        let truncation = TruncationParams::new(TOKENS_MAX.min(config.max_position_embeddings));
        let options = EncodeOptions::default().with_padding(Override::Off).with_truncation(truncation);
        // Some corruption is only detected when a text is encoded.
        encode(&tokenizer, &options, &["a text"]).map_err(|error| broken("tokenizer.json", error))?;
        let bert = Bert::load(&config, files.weights)
            .map_err(|error| broken("model.safetensors", error.to_string()))?;

        let mut digest = Xxh3::new();
        for file in [files.config, files.tokenizer, files.weights] {
            digest.update(&(file.len() as u64).to_le_bytes());
            digest.update(file);
        }
        let id = format!("{name}-{:08x}+p{PATTERN_TEXT_RULE}", digest.digest() >> 32);
        let id = ModelId::new(&id)
            .map_err(|error| EmbedError::Model { name: name.to_owned(), detail: error.to_string() })?;
        Ok(Self { id, tokenizer, options, bert })
    }

    fn run(&self, texts: &[&str]) -> Result<Vec<f32>, String> {
        let encoded = encode(&self.tokenizer, &self.options, texts)?;
        let tokens: Vec<&[u32]> = encoded.iter().map(Encoding::ids).collect();
        let mut vectors = Vec::with_capacity(texts.len() * self.bert.dimension());
        let mut rest = tokens.as_slice();
        while !rest.is_empty() {
            let (batch, later) = rest.split_at(batch_length(rest));
            vectors.extend(self.bert.run(batch).map_err(|error| error.to_string())?);
            rest = later;
        }
        Ok(vectors)
    }
}

/// The error for a tokenizer panic. The library panics on some corrupt files, while loading or encoding.
const TOKENIZER_PANIC: &str = "the tokenizer is corrupt or of an unsupported kind";

/// Tokenizes texts.
fn encode(tokenizer: &Tokenizer, options: &EncodeOptions, texts: &[&str]) -> Result<Vec<Encoding>, String> {
    // The tokenizer is not mutated, so a panic cannot leave it inconsistent.
    match std::panic::catch_unwind(AssertUnwindSafe(|| tokenizer.encode(texts, options).wait())) {
        Ok(encoded) => encoded.map_err(|error| error.to_string()),
        Err(_) => Err(TOKENIZER_PANIC.to_owned()),
    }
}

/// Loads a tokenizer. Validates the JSON first, and converts a panic into an error.
fn read_tokenizer(bytes: &[u8]) -> Result<Tokenizer, String> {
    let mut file: Value = serde_json::from_slice(bytes).map_err(|error| format!("invalid JSON: {error}"))?;
    // Pairs are never encoded, so a model must not be rejected for its pair template.
    if file.pointer("/version").is_none_or(|version| version == "1.0")
        && let Some(pair) = file.pointer_mut("/post_processor/pair")
    {
        *pair = json!([{"Sequence": {"id": "A", "type_id": 0}}, {"Sequence": {"id": "B", "type_id": 1}}]);
    }
    match std::panic::catch_unwind(|| tokenizers::from_str(&file.to_string())) {
        Ok(Ok(tokenizer)) => Ok(tokenizer),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err(TOKENIZER_PANIC.to_owned()),
    }
}

/// Returns how many texts form the next batch: as many as fit the token limit, and at least one.
fn batch_length(texts: &[&[u32]]) -> usize {
    let mut tokens = 0;
    let fitting = texts.iter().take_while(|text| {
        tokens += text.len();
        tokens <= BATCH_TOKENS_MAX
    });
    fitting.count().max(1)
}

impl Embedder for Transformer {
    fn id(&self) -> &ModelId {
        &self.id
    }

    fn dimension(&self) -> usize {
        self.bert.dimension()
    }

    fn embed(&self, texts: &[&str]) -> Result<Vec<f32>, EmbedError> {
        self.run(texts).map_err(|detail| EmbedError::Run { texts: texts.len(), detail })
    }
}

#[cfg(test)]
#[path = "transformer_test.rs"]
mod tests;
