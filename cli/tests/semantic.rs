//! Semantic search end to end: vectors are computed automatically, rank patterns and rows, combine with
//! keywords, survive a kill, and can be replaced by another model's.

use crate::support::{Server, cli_on_terminal, cli_with};
use serde_json::Value;
use std::fmt::Write as _;
use std::path::Path;

/// Number of kills while patterns are embedded and sealed, and a second model is filling.
const LIVES: u64 = 8;

const KINDS: [(&str, &str); 6] = [
    ("postgres", "FATAL: sorry, too many clients already, connection rejected from 10.0.0.{}"),
    ("postgres", "connection to database refused by 10.1.0.{}, giving up"),
    ("checkout", "order {} placed in 31 ms"),
    ("checkout", "user {} signed in from a new device"),
    ("cache", "evicted {} keys, memory is at its limit"),
    ("web", "GET /healthz 200 {}"),
];

fn lines(each: u64) -> Vec<u8> {
    let mut text = String::new();
    for number in 0..each {
        for (at, (deployment, body)) in KINDS.iter().enumerate() {
            let timestamp_ms = 1_700_000_000_000 + number * 1_000 + at as u64;
            let body = body.replace("{}", &number.to_string());
            writeln!(
                text,
                "{{\"timestamp_ms\":{timestamp_ms},\"namespace\":\"shop\",\"deployment\":\"{deployment}\",\"\
                 body\":\"{body}\"}}"
            )
            .unwrap();
        }
    }
    text.into_bytes()
}

fn import(server: &Server, each: u64) {
    let output = cli_with(&["import", "-", "--format", "ndjson"], Some(server.grpc), Some(&lines(each)));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

fn rows(server: &Server, args: &[&str]) -> Vec<Value> {
    let args: Vec<&str> =
        ["search", "-n", "shop", "-o", "json", "--wait-vectors"].iter().chain(args).copied().collect();
    server.ok(&args).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn models(server: &Server) -> Vec<Value> {
    server
        .ok(&["model", "list", "-o", "json"])
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

fn body(row: &Value) -> &str {
    row["body"].as_str().unwrap()
}

#[test]
fn similar_rows_rank_first_with_explanation() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    import(&server, 40);
    let found = rows(&server, &["near:\"the database refuses connections\"", "--limit", "50"]);
    assert_eq!(found.len(), 50);
    let is_database = |row: &Value| row["deployment"] == "postgres";
    assert!(
        found.iter().all(is_database),
        "the two patterns of the database come before all others: {:?}",
        found.iter().map(body).collect::<Vec<_>>()
    );
    // The newest rows of the nearest pattern come first.
    let first = &found[0];
    assert!(found[..40].iter().all(|row| row["pattern"] == first["pattern"]), "pattern by pattern");
    assert!(
        found[..40].windows(2).all(|pair| pair[0]["timestamp"].as_str() > pair[1]["timestamp"].as_str()),
        "the newest first"
    );
    assert_eq!(first["pattern_count"], 40);
    assert!(first["similarity"].as_f64().unwrap() > 0.3 && first["words"] == 0.0, "{first}");
    assert!(
        (first["score"].as_f64().unwrap() - first["similarity"].as_f64().unwrap()).abs() < 1e-6,
        "vectors alone: {first}"
    );

    // Filters apply, and there is one row per pattern.
    let collapsed = rows(
        &server,
        &["near:\"the database refuses connections\" -deployment:postgres", "--collapse", "pattern"],
    );
    assert_eq!(collapsed.len(), 4);
    assert!(!collapsed.iter().any(is_database));
    let narrowed =
        rows(&server, &[&format!("pattern:{}", first["pattern"].as_str().unwrap()), "--limit", "100"]);
    assert_eq!(narrowed.len(), 40, "a pattern's id narrows");

    // Semantic search over patterns.
    let text = server.ok(&[
        "patterns",
        "-n",
        "shop",
        "*",
        "--near",
        "running out of \"memory\"",
        "-o",
        "json",
        "--wait-vectors",
    ]);
    let patterns: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!((patterns.len(), patterns[0]["count"].as_u64()), (6, Some(40)));
    assert!(patterns[0]["pattern"].as_str().unwrap().contains("memory is at its limit"), "{text}");
    assert!(
        patterns.windows(2).all(|pair| pair[0]["similarity"].as_f64() >= pair[1]["similarity"].as_f64()),
        "{text}"
    );
    assert!(server.ok(&["patterns", "-n", "shop", "*", "--near", "memory"]).starts_with("LIKE "));
}

#[test]
fn search_combines_words_with_vectors_and_understands_questions() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    import(&server, 20);
    let both = rows(&server, &["near:\"database trouble\" refused", "--limit", "5"]);
    assert_eq!(
        rows(&server, &["near:\"database trouble\" refused namespace:shop", "--limit", "5"]).len(),
        both.len()
    );
    assert!(
        both.iter().all(|row| body(row).contains("refused") && row["words"].as_f64().unwrap() > 0.0),
        "words narrow and rank: {both:?}"
    );
    let ranked =
        rows(&server, &["why are there too many database clients?", "--collapse", "pattern", "--limit", "3"]);
    assert!(body(&ranked[0]).contains("too many clients already"), "{ranked:?}");
    assert!(
        ranked[0]["words"].as_f64().unwrap() > 0.0 && ranked[0]["similarity"].as_f64().unwrap() > 0.0,
        "{ranked:?}"
    );
    assert_eq!(ranked.len(), 3, "a question lets everything through, and ranks it");
    let explained = server.ok(&["explain", "-n", "shop", "near:\"database trouble\" refused"]);
    assert!(
        explained.contains("near:\"database trouble\" refused") && explained.contains("words and vectors"),
        "{explained}"
    );
    for args in [
        &["count", "near:x"][..],
        &["histogram", "near:x"],
        &["search", "near:x", "--order", "newest"],
        &["search", "x", "--collapse", "pattern"],
    ] {
        let output = server.cli(&[&args[..1], &["-n", "shop"], &args[1..]].concat());
        assert_eq!(output.status.code(), Some(2), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    }
    let unknown = server.cli(&["search", "-n", "shop", "near:\"12345\"", "--limit", "1"]);
    assert!(unknown.status.success(), "{}", String::from_utf8_lossy(&unknown.stderr));
}

#[test]
fn jargon_is_found_and_variants_collapse_on_request_and_on_a_terminal() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    // More variants than the first round of candidates holds.
    let name =
        |number: u32| format!("{number:03}").bytes().map(|digit| char::from(digit + 55)).collect::<String>();
    let mut lines: String = (0..400)
        .map(|number| format!("pod=web-{} is pending: insufficient memory on the nodes\n", name(number)))
        .collect();
    lines += "container api of pod cart was OOMKilled\norder 7 placed\n";
    assert!(
        cli_with(&["import", "-", "-n", "shop"], Some(server.grpc), Some(lines.as_bytes())).status.success()
    );
    let question = "which pods ran out of memory?";
    for query in [question, "near:\"out of memory\""] {
        let found = rows(&server, &[query, "--collapse", "group"]);
        assert!(body(&found[0]).contains("OOMKilled"), "{query}: {found:?}");
        assert_eq!(
            found.iter().map(|row| row["pattern_count"].as_u64().unwrap()).collect::<Vec<_>>(),
            [1, 400, 1],
            "{query}"
        );
    }
    assert_eq!(rows(&server, &[question, "--collapse", "pattern"]).len(), 20);
    let pending = |args: &[&str]| {
        cli_on_terminal(&server, &[&["search", "-n", "shop", question], args].concat(), &[], "")
            .1
            .matches("pending")
            .count()
    };
    assert_eq!([pending(&[]), pending(&["--collapse", "none"])], [1, 19]);

    // Stores of earlier releases have the first model, and add the second in the same way.
    assert_eq!(server.ok(&["model", "add", "siltstone-static-1", "--wait"]).trim(), "siltstone-static-1+p1");
    let best =
        |model| body(&rows(&server, &[question, "--limit", "1", "--model", model])[0]).contains("OOMKilled");
    assert_eq!([best("siltstone-static-1+p1"), best("siltstone-static-2+p1")], [false, true]);
}

#[test]
fn vectors_survive_a_kill_and_each_pattern_is_embedded_once() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    import(&server, 10);
    let before = rows(&server, &["near:\"orders of customers\"", "--limit", "60"]);
    assert_eq!(models(&server)[0]["vectors"], 6);
    server.kill();
    let server = Server::start(data.path(), &["--chunk-age-ms-max", "1", "--seal-wait-ms-max", "1"]);
    assert_eq!(
        rows(&server, &["near:\"orders of customers\"", "--limit", "60"]),
        before,
        "the same order, whatever was sealed meanwhile (RK-1)"
    );
    import(&server, 12);
    let after = rows(&server, &["near:\"orders of customers\"", "--limit", "200"]);
    assert_eq!(after.len(), 132);
    let known = models(&server);
    assert_eq!(
        (known.len(), known[0]["vectors"].as_u64(), known[0]["serves"].as_bool()),
        (1, Some(6), Some(true)),
        "{known:?}"
    );
}

#[test]
fn second_model_backfills_and_serves_only_after_switch() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    import(&server, 5);
    let first = rows(&server, &["near:\"database refuses connections\"", "--limit", "1"]);
    let built_in = models(&server)[0]["id"].as_str().unwrap().to_owned();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../embedder/tests/data/tiny-bert");
    let folder = folder.canonicalize().unwrap();
    let id = server.ok(&["model", "add", folder.to_str().unwrap(), "--wait"]).trim().to_owned();
    let known = models(&server);
    let of = |known: &[Value], id: &str| known.iter().find(|model| model["id"] == id).unwrap().clone();
    assert_eq!(
        (of(&known, &id)["vectors"].as_u64(), of(&known, &id)["serves"].as_bool()),
        (Some(6), Some(false)),
        "{known:?}"
    );
    assert_eq!(
        rows(&server, &["near:\"database refuses connections\"", "--limit", "1"]),
        first,
        "the first serves on"
    );
    let queries = data.path().join("queries");
    let judged = format!(
        "database is down\n{{\"query\": \"refused\", \"judged\": {{{:?}: 2}}}}\n",
        first[0]["pattern"].as_str().unwrap()
    );
    std::fs::write(&queries, judged).unwrap();
    let compared = server.ok(&[
        "model",
        "compare",
        &built_in,
        &id,
        "-n",
        "shop",
        "--queries",
        queries.to_str().unwrap(),
        "-o",
        "json",
    ]);
    let compared: Vec<Value> = compared.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(
        (compared.len(), compared[2]["judged"].as_u64(), compared[2]["overlap"].as_f64()),
        (3, Some(1), Some(1.0)),
        "six patterns, all in both"
    );
    assert!(compared[1]["ndcg"][0].as_f64().unwrap() > 0.3 && compared[0]["ndcg"].is_null(), "{compared:?}");
    let unknown = server.cli(&["search", "-n", "shop", "near:x", "--model", "nobody+p1"]);
    assert!(!unknown.status.success() && String::from_utf8_lossy(&unknown.stderr).contains("nobody+p1"));
    let rejected = server.cli(&["model", "remove", &built_in]);
    assert!(
        !rejected.status.success() && String::from_utf8_lossy(&rejected.stderr).contains("is serving"),
        "the model that serves stays"
    );
    server.ok(&["model", "use", &id]);
    let second = rows(&server, &["near:\"database refuses connections\"", "--limit", "1"]);
    assert_ne!(second[0]["similarity"], first[0]["similarity"], "scores are the second model's");
    server.ok(&["model", "remove", &built_in]);
    assert_eq!(models(&server).len(), 1);
    server.kill();
    let server = Server::start(data.path(), &[]);
    assert_eq!(
        rows(&server, &["near:\"database refuses connections\"", "--limit", "1"]),
        second,
        "also after a kill"
    );

    for (path, wanted) in
        [("/nowhere/at/all", "cannot read"), ("relative", "absolute path"), ("", "absolute path")]
    {
        let output = server.cli(&["model", "add", path]);
        assert_eq!(output.status.code(), Some(2), "{path}");
        assert!(
            String::from_utf8_lossy(&output.stderr).contains(wanted),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
    for command in ["use", "remove"] {
        let output = server.cli(&["model", command, "nobody+p1"]);
        assert!(
            !output.status.success() && String::from_utf8_lossy(&output.stderr).contains("nobody+p1"),
            "{command}"
        );
    }
}

#[test]
fn model_with_missing_files_does_not_block_others() {
    let (data, models_folder) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let folder = models_folder.path().join("tiny");
    std::fs::create_dir(&folder).unwrap();
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../embedder/tests/data/tiny-bert");
    for file in ["config.json", "tokenizer.json", "model.safetensors"] {
        std::fs::copy(fixture.join(file), folder.join(file)).unwrap();
    }
    let server = Server::start(data.path(), &[]);
    let id = server.ok(&["model", "add", folder.to_str().unwrap(), "--wait"]).trim().to_owned();
    server.kill();
    std::fs::remove_dir_all(&folder).unwrap();
    let server = Server::start(data.path(), &[]);
    import(&server, 3);
    let found = rows(&server, &["near:\"database refuses connections\"", "--limit", "1"]);
    assert!(found[0]["similarity"].is_number(), "the model that serves goes on: {found:?}");
    assert!(server.ok(&["model", "list"]).contains("filling"));
    let status = server.cli(&["status"]);
    assert!(
        String::from_utf8_lossy(&status.stderr).contains("cannot read"),
        "{}",
        String::from_utf8_lossy(&status.stderr)
    );

    // The model is added again with its files restored. Patterns that it had embedded before must not be
    // skipped.
    server.ok(&["model", "remove", &id]);
    std::fs::create_dir(&folder).unwrap();
    for file in ["config.json", "tokenizer.json", "model.safetensors"] {
        std::fs::copy(fixture.join(file), folder.join(file)).unwrap();
    }
    for _ in 0..3 {
        assert_eq!(server.ok(&["model", "add", folder.to_str().unwrap(), "--wait"]).trim(), id);
        server.ok(&["model", "remove", &id]);
    }
    server.ok(&["model", "add", folder.to_str().unwrap(), "--wait"]);
    assert!(models(&server).iter().all(|model| model["vectors"] == 6 && model["is_complete"] == true));
}

#[test]
fn invalid_models_are_detected_on_add_and_load() {
    let (data, models_folder) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let folder = models_folder.path().join("tiny");
    std::fs::create_dir(&folder).unwrap();
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../embedder/tests/data/tiny-bert");
    let sound = |file: &str| std::fs::read(fixture.join(file)).unwrap();
    let restore = || {
        ["config.json", "tokenizer.json", "model.safetensors"]
            .iter()
            .for_each(|file| std::fs::write(folder.join(file), sound(file)).unwrap())
    };
    let server = Server::start(data.path(), &[]);
    import(&server, 3);
    let weights = sound("model.safetensors");
    let mut not_finite = weights.clone();
    let last = not_finite.len() - 4;
    not_finite[last..].copy_from_slice(&f32::NAN.to_le_bytes());
    let other_architecture =
        String::from_utf8(sound("config.json")).unwrap().replace("\"bert\"", "\"roberta\"");
    for (file, bytes, wanted) in [
        (
            "model.safetensors",
            weights[..weights.len() / 2].to_vec(),
            "model.safetensors: corrupt, truncated, or not a safetensors file",
        ),
        (
            "model.safetensors",
            b"PK\x03\x04 another file".to_vec(),
            "model.safetensors: corrupt, truncated, or not a safetensors file",
        ),
        ("model.safetensors", not_finite, "a value that is not finite: the file is corrupt"),
        ("tokenizer.json", sound("tokenizer.json")[..500].to_vec(), "tokenizer.json: invalid JSON"),
        (
            "config.json",
            other_architecture.into_bytes(),
            "unsupported model type \"roberta\": only \"bert\" is supported",
        ),
    ] {
        restore();
        std::fs::write(folder.join(file), bytes).unwrap();
        let output = server.cli(&["model", "add", folder.to_str().unwrap()]);
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && printed.contains(wanted), "{file}: {printed}");
        assert_eq!(models(&server).len(), 1, "nothing was added: {printed}");
    }
    restore();
    let id = server.ok(&["model", "add", folder.to_str().unwrap(), "--wait"]).trim().to_owned();
    server.kill();
    // Different weights under a known model name would produce different vectors (VE-1), so the file contents
    // determine the model's identity.
    let mut other = sound("model.safetensors");
    let last = other.len() - 1;
    other[last] ^= 1;
    std::fs::write(folder.join("model.safetensors"), other).unwrap();
    let server = Server::start(data.path(), &[]);
    let rejected = server.cli(&["search", "-n", "shop", "near:\"database trouble\"", "--model", &id]);
    let printed = String::from_utf8(rejected.stderr).unwrap();
    assert!(
        !rejected.status.success()
            && printed.contains("the files contain model tiny-")
            && printed.contains(&id),
        "{printed}"
    );
    assert!(
        rows(&server, &["near:\"database trouble\"", "--limit", "1"])[0]["similarity"].is_number(),
        "the one that serves goes on"
    );
}

#[test]
fn kills_during_model_backfill_lose_and_mix_nothing() {
    let data = tempfile::tempdir().unwrap();
    let tuning = [
        "--flush-interval-ms",
        "5",
        "--chunk-age-ms-max",
        "20",
        "--seal-wait-ms-max",
        "5",
        "--merge-fan-in",
        "2",
    ];
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../embedder/tests/data/tiny-bert")
        .canonicalize()
        .unwrap();
    let mut is_added = false;
    for life in 0..LIVES {
        let server = Server::start(data.path(), &tuning);
        // Use new patterns after each restart, so that there is always something to embed.
        let words = ["alpha", "beta", "gamma", "delta", "epsilon", "zeta", "eta", "theta"][life as usize];
        let mut text = String::new();
        for number in 0..60 {
            let kind = ["queue", "disk", "peer", "shard", "lease", "quota"][number % 6];
            writeln!(
                text,
                "{{\"namespace\":\"shop\",\"body\":\"{words} {kind} {} was slow for {number} ms\"}}",
                "very ".repeat(number / 6)
            )
            .unwrap();
        }
        let addr = server.grpc;
        let importing = std::thread::spawn(move || {
            cli_with(&["import", "-", "--format", "ndjson"], Some(addr), Some(text.as_bytes()))
        });
        let output = importing.join().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        if life > 0 && !is_added {
            is_added = server.cli(&["model", "add", folder.to_str().unwrap()]).status.success();
        }
        // Kill at any point from a model's first batch to well after its last.
        std::thread::sleep(std::time::Duration::from_millis((life * 37) % 120));
        server.kill();
    }
    let server = Server::start(data.path(), &tuning);
    let near = |server: &Server| {
        rows(server, &["near:\"the shard was slow\"", "--collapse", "pattern", "--limit", "1000"])
    };
    let first = near(&server);
    assert_eq!(first.len(), 60 * LIVES as usize, "every pattern is there, with a vector");
    assert!(first.iter().all(|row| row["similarity"].is_number()));
    let id = server.ok(&["model", "add", folder.to_str().unwrap(), "--wait"]).trim().to_owned();
    let known = models(&server);
    assert!(
        known.iter().all(|model| model["vectors"] == 60 * LIVES && model["is_complete"] == true),
        "one vector a pattern and model: {known:?}"
    );
    server.ok(&["model", "use", &id]);
    let second = near(&server);
    server.kill();
    let server = Server::start(data.path(), &tuning);
    assert_eq!(near(&server), second, "the switch outlives a kill");
    let built_in =
        known.iter().find(|model| model["source"] == "").unwrap()["id"].as_str().unwrap().to_owned();
    server.ok(&["model", "use", &built_in]);
    assert_eq!(near(&server), first, "VE-1: what the first model ranked is untouched by the second");
}
