//! Regenerates the code from the protocol files, without protoc.

use std::fs;
use std::path::Path;

#[test]
fn generated_code_matches_proto_files() {
    let made = tempfile::tempdir().unwrap();
    generate(made.path());
    let mut stale = Vec::new();
    for file in fs::read_dir(made.path()).unwrap() {
        let (name, bytes) = file.map(|file| (file.file_name(), fs::read(file.path()).unwrap())).unwrap();
        let kept = Path::new(env!("CARGO_MANIFEST_DIR")).join("generated").join(&name);
        if fs::read(&kept).ok().as_ref() != Some(&bytes) {
            fs::write(kept, bytes).unwrap();
            stale.push(name);
        }
    }
    assert!(
        stale.is_empty(),
        "the protocol files changed: regenerated {stale:?} in crates/proto/generated; commit them together"
    );
}

fn generate(folder: &Path) {
    let api = ["common", "ingest", "search", "admin", "costs", "alerts", "ingest_rules"]
        .map(|name| format!("siltstone/v1/{name}.proto"));
    let metadata = ["peers", "group"].map(|name| format!("siltstone/metadata/v1/{name}.proto"));
    compile(&api, &[".siltstone.v1.LogEntry.body"], folder, Some("siltstone.bin"));
    let shared_bytes = [
        "AppendRequest.entries",
        "SnapshotPart.machine",
        "ProposeRequest.command",
        "SnapshotPiece.bytes",
        "Delta.command",
    ];
    let shared_bytes = shared_bytes.map(|field| format!(".siltstone.metadata.v1.{field}"));
    compile(&metadata, &shared_bytes, folder, Some("metadata.bin"));
    compile(&["siltstone/indexer/v1/peer.proto".to_owned()], &["."], folder, None);
}

fn compile<T>(files: &[String], shared_bytes: &[T], folder: &Path, descriptors: Option<&str>)
where
    T: AsRef<str>,
{
    let mut compiler = protox::Compiler::new([Path::new(env!("CARGO_MANIFEST_DIR")).join("proto")]).unwrap();
    compiler.include_imports(true).include_source_info(true).open_files(files).unwrap();
    if let Some(descriptors) = descriptors {
        fs::write(folder.join(descriptors), compiler.encode_file_descriptor_set()).unwrap();
    }
    let configuration =
        shared_bytes.iter().fold(tonic_prost_build::configure().out_dir(folder), |configuration, field| {
            configuration.bytes(field)
        });
    configuration.compile_fds(compiler.file_descriptor_set()).unwrap();
}
