use super::*;
use serde_json::{Value, json};
use siltstone_testkit::{halves, real_lines};
use std::path::PathBuf;

struct Files {
    config: Vec<u8>,
    tokenizer: Vec<u8>,
    weights: Vec<u8>,
}

fn tiny() -> Files {
    let read = |name: &str| std::fs::read(Path::new("tests/data/tiny-bert").join(name)).unwrap();
    Files {
        config: read("config.json"),
        tokenizer: read("tokenizer.json"),
        weights: read("model.safetensors"),
    }
}

impl Files {
    fn load(&self) -> Result<Transformer, EmbedError> {
        Transformer::from_files(
            "tiny",
            &TransformerFiles { config: &self.config, tokenizer: &self.tokenizer, weights: &self.weights },
        )
    }

    fn error(&self) -> String {
        let error = self.load().err().expect("it is refused");
        assert_eq!(error.kind(), siltstone_core::ErrorKind::Corrupt);
        error.to_string()
    }

    fn with_config(change: impl FnOnce(&mut Value)) -> Self {
        let mut files = tiny();
        let mut config: Value = serde_json::from_slice(&files.config).unwrap();
        change(&mut config);
        files.config = serde_json::to_vec(&config).unwrap();
        files
    }
}

/// The number of real lines to embed.
const LINES: usize = 48;

fn cosine(a: &[f32], b: &[f32]) -> f32 {
    a.iter().zip(b).map(|(a, b)| a * b).sum()
}

#[test]
fn vectors_match_reference_alone_and_batched() {
    let model = tiny().load().unwrap();
    let reference: Vec<Value> =
        serde_json::from_slice(&std::fs::read("tests/data/tiny-bert/reference.json").unwrap()).unwrap();
    let texts: Vec<&str> = reference.iter().map(|case| case["text"].as_str().unwrap()).collect();
    let together = model.embed(&texts).unwrap();
    for ((case, text), vector) in reference.iter().zip(&texts).zip(together.chunks_exact(model.dimension())) {
        let wanted: Vec<f32> =
            case["vector"].as_array().unwrap().iter().map(|number| number.as_f64().unwrap() as f32).collect();
        let alone = model.embed(&[text]).unwrap();
        for ((found, alone), wanted) in vector.iter().zip(&alone).zip(&wanted) {
            assert!(
                (found - wanted).abs() < 1e-5 && (alone - wanted).abs() < 1e-5,
                "{text}: {vector:?} and {alone:?}, not {wanted:?}"
            );
        }
    }
}

#[test]
fn empty_batch_and_empty_text_are_handled() {
    let model = tiny().load().unwrap();
    assert!(model.embed(&[]).unwrap().is_empty());
    let vector = model.embed(&["", "a"]).unwrap();
    assert_eq!(vector.len(), 2 * model.dimension());
    assert!(vector.iter().all(|number| number.is_finite()));
}

#[test]
fn batches_stay_within_the_token_limit() {
    let texts = [3, 60, 461, 500, 1].map(|length| vec![0_u32; length]);
    assert_eq!(batch_length(&texts.each_ref().map(Vec::as_slice)), 4);
    let long = vec![0_u32; 5_000];
    assert_eq!(batch_length(&[&long, &long]), 1);
}

#[test]
fn tokens_without_an_embedding_are_errors() {
    let bert = tiny().load().unwrap().bert;
    assert!(bert.run(&[&[u32::MAX]]).unwrap_err().to_string().contains("vocabulary"));
    assert!(bert.run(&[&[0; 5_000]]).unwrap_err().to_string().contains("positions"));
}

#[test]
fn text_without_tokens_gets_the_zero_vector() {
    let bert = tiny().load().unwrap().bert;
    let zero = vec![0.0; bert.dimension()];
    assert_eq!(bert.run(&[&[]]).unwrap(), zero);
    assert_eq!(bert.run(&[&[], &[1, 2]]).unwrap(), [zero, bert.run(&[&[1, 2]]).unwrap()].concat());
}

#[test]
fn id_distinguishes_models_with_same_name() {
    let id = |files: &Files| files.load().unwrap().id().as_str().to_owned();
    let one = id(&tiny());
    assert!(one.starts_with("tiny-") && one.ends_with("+p1"), "{one}");
    assert_eq!(one, id(&tiny()));
    let mut other = tiny();
    let last = other.weights.len() - 1;
    other.weights[last] ^= 1;
    assert_ne!(one, id(&other));
}

#[test]
fn truncated_and_corrupt_files_are_named_in_errors() {
    let whole = tiny();
    for length in (0..whole.weights.len()).step_by(97).chain([whole.weights.len() - 1]) {
        let files = Files { weights: whole.weights[..length].to_vec(), ..tiny() };
        assert!(files.error().contains("model.safetensors"), "{length} bytes");
    }
    for length in (0..whole.tokenizer.len()).step_by(61) {
        assert!(
            Files { tokenizer: whole.tokenizer[..length].to_vec(), ..tiny() }
                .error()
                .contains("tokenizer.json"),
            "{length} bytes"
        );
    }
    for length in (0..whole.config.len() - 2).step_by(7) {
        assert!(
            Files { config: whole.config[..length].to_vec(), ..tiny() }.error().contains("config.json"),
            "{length} bytes"
        );
    }
}

#[test]
fn bit_flips_yield_error_or_valid_model_without_panic() {
    // Corrupt weight values cannot be detected, so only the header is swept.
    let whole = tiny();
    let head = u64::from_le_bytes(whole.weights[..8].try_into().unwrap()) as usize + 8;
    let (mut rejected, mut loaded) = (0, 0);
    let mut check = |files: Files| match files.load() {
        Ok(model) => {
            // An error is acceptable; a panic is not.
            let _ = model.embed(&["the database", "refuses connections, again"]);
            loaded += 1;
        }
        Err(_) => rejected += 1,
    };
    for bit in (0..head * 8).step_by(3) {
        let mut files = tiny();
        files.weights[bit / 8] ^= 1 << (bit % 8);
        check(files);
    }
    for bit in (0..whole.tokenizer.len() * 8).step_by(5) {
        let mut files = tiny();
        files.tokenizer[bit / 8] ^= 1 << (bit % 8);
        check(files);
    }
    for bit in 0..whole.config.len() * 8 {
        let mut files = tiny();
        files.config[bit / 8] ^= 1 << (bit % 8);
        check(files);
    }
    assert!(rejected > 1_000, "{rejected} refused, {loaded} loaded");
}

#[test]
fn unsupported_models_are_rejected_with_details() {
    assert!(
        Files::with_config(|config| config["model_type"] = json!("roberta")).error().contains("\"roberta\"")
    );
    assert!(Files::with_config(|config| config["hidden_act"] = json!("silu")).error().contains("\"silu\""));
    assert!(
        Files::with_config(|config| config["position_embedding_type"] = json!("relative_key"))
            .error()
            .contains("\"relative_key\"")
    );
    assert!(
        Files::with_config(|config| config["hidden_size"] = json!(16))
            .error()
            .contains("but config.json specifies")
    );
    assert!(
        Files::with_config(|config| config["hidden_size"] = json!(1_u64 << 40))
            .error()
            .contains("hidden_size")
    );
    assert!(
        Files::with_config(|config| config["num_attention_heads"] = json!(3))
            .error()
            .contains("num_attention_heads")
    );
    assert!(
        Files::with_config(|config| config["num_hidden_layers"] = json!(3))
            .error()
            .contains("encoder.layer.2")
    );
    assert!(
        Files::with_config(|config| config["vocab_size"] = json!(7)).error().contains("vocabulary mismatch")
    );
    assert!(
        Files { weights: b"PK\x03\x04 a zip".to_vec(), ..tiny() }.error().contains("not a safetensors file")
    );
    assert!(Files { tokenizer: b"{}".to_vec(), ..tiny() }.error().contains("tokenizer.json"));
    let mut files = tiny();
    let last = files.weights.len();
    files.weights[last - 4..].copy_from_slice(&f32::NAN.to_le_bytes());
    assert!(files.error().contains("not finite"));
    let error = Transformer::open("gone", Path::new("tests/data/no-such-model")).err().unwrap().to_string();
    assert!(error.contains("config.json") && error.contains("cannot read"), "{error}");
}

/// The directory of all-MiniLM-L6-v2: `SILTSTONE_TEST_MODEL`, or where `xtask/scripts/test-tools.sh` installs
/// it.
fn real_model() -> PathBuf {
    let tools = || {
        std::env::var_os("SILTSTONE_TOOLS").map_or_else(|| PathBuf::from("../target/tools"), PathBuf::from)
    };
    std::env::var_os("SILTSTONE_TEST_MODEL").map_or_else(|| tools().join("all-minilm-l6-v2"), PathBuf::from)
}

#[test]
#[ignore = "needs shared/data/vectors_entries.jsonl.gz and tools/all-minilm-l6-v2"]
fn the_real_model_gives_the_reference_vectors_of_real_lines() {
    let directory = real_model();
    let real = real_lines("vectors_entries.jsonl.gz", 1_000);
    println!("run with {}", directory.display());
    let model = Transformer::open("minilm", &directory).unwrap();
    assert_eq!(model.dimension(), 384);
    let reference: Vec<Vec<f32>> =
        halves(&real.directory.join("vectors.npy"), 384).into_iter().step_by(real.step).take(LINES).collect();
    let bodies: Vec<&str> = real.lines.iter().take(LINES).map(|line| line.body.as_str()).collect();
    let found = model.embed(&bodies).unwrap();
    let mut cosines: Vec<f32> =
        found.as_chunks::<384>().0.iter().zip(&reference).map(|(a, b)| cosine(a, b)).collect();
    cosines.sort_by(f32::total_cmp);
    // Addresses in some lines were replaced after the reference vectors were computed, so those vectors
    // differ.
    println!(
        "cosine to the reference: least {}, quarter {}, median {}",
        cosines[0],
        cosines[LINES / 4],
        cosines[LINES / 2]
    );
    assert!(cosines[LINES / 4] > 0.9999, "{cosines:?}");
}
