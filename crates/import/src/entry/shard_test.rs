use super::*;
use crate::batch::RejectedLines;
use crate::input::{Input, SourceId};
use crate::options::ImportOptions;
use crate::source::ImportSource;

fn read(lines: &str, maps: &[&str]) -> (Vec<Entry>, RejectedLines) {
    let mut mapping = Mapping::of_shards();
    maps.iter().for_each(|map| mapping.assign(map).unwrap());
    let options = ImportOptions { mapping, namespace: "shards".to_owned(), ..ImportOptions::default() };
    let stream = Box::new(std::io::Cursor::new(lines.as_bytes().to_vec()));
    let input =
        Input::Stream { name: "refs.ndjson".to_owned(), id: SourceId::Given("refs".to_owned()), stream };
    let mut source = ImportSource::open(input, &options, &mut |_| {}).unwrap();
    let mut entries = Vec::new();
    while let Some(batch) = source.next_batch().unwrap() {
        entries.extend(batch.entries);
    }
    (entries, source.summary().rejected.clone())
}

fn one(line: &str, maps: &[&str]) -> Entry {
    let (mut entries, rejected) = read(line, maps);
    assert_eq!((entries.len(), rejected.total()), (1, 0), "{line}: {rejected:?}");
    entries.remove(0)
}

fn text(name: &str, text: &str) -> (String, Value) {
    (name.to_owned(), Value::Str(text.to_owned()))
}

fn number(name: &str, number: i64) -> (String, Value) {
    (name.to_owned(), Value::Int(number))
}

fn attribute<'e>(entry: &'e Entry, name: &str) -> Option<&'e Value> {
    entry.attributes.iter().find(|(known, _)| known == name).map(|(_, value)| value)
}

#[test]
fn row_becomes_readable_line_and_queryable_attributes() {
    let place = r#"{"s3_uri":"s3://logs/web/07.log.zst","size_bytes":512300000,"deployment":"web","region":"eu-1","rows":17,"#;
    let times = r#""min_timestamp":"2026-03-02T04:00:00Z","maxTimestamp":1772427600000}"#;
    let entry = one(&format!("{place}{times}"), &[]);
    assert_eq!(
        String::from_utf8_lossy(&entry.body),
        "s3://logs/web/07.log.zst (512.3 MB, 2026-03-02 04:00:00 to 05:00:00 UTC)"
    );
    assert_eq!(
        (entry.namespace.as_str(), entry.deployment.as_str(), entry.timestamp_ns),
        ("shards", "web", Some(1_772_424_000_000_000_000))
    );
    let wanted = [
        text("region", "eu-1"),
        number("rows", 17),
        text("shard.uri", "s3://logs/web/07.log.zst"),
        number("shard.bytes", 512_300_000),
        text("shard.start", "2026-03-02T04:00:00Z"),
        number("shard.start_ns", 1_772_424_000_000_000_000),
        text("shard.end", "2026-03-02T05:00:00Z"),
        number("shard.end_ns", 1_772_427_600_000_000_000),
        text("loki.labels", "namespace,region"),
    ];
    assert_eq!(*entry.attributes, wanted);
}

#[test]
fn columns_are_recognized_by_common_names_and_mapping() {
    let uri = Value::Str("s3://logs/a b".to_owned());
    let none: &[&str] = &[];
    for (line, maps) in [
        (r#"{"URL":"s3://logs/a b","size":"7","start_time_s":1772424000,"end":"2026-03-02 05:00:00"}"#, none),
        (
            r#"{"Bucket":"logs","Key":"a b","Size":7,"startTime":1772424000000000,"endTime":"2026-03-02T05:00:00Z"}"#,
            none,
        ),
        (
            r#"{"shard":{"uri":"s3://logs/a b","bytes":7.0,"start_ns":1772424000000000000,"end_ns":1772427600000000000}}"#,
            none,
        ),
        (
            r#"{"what":"s3://logs/a b","url":"x","n":7,"a":1772424000,"b":1772427600}"#,
            &["uri=what", "bytes=n", "start=a", "end=b"],
        ),
    ] {
        let entry = one(line, maps);
        assert_eq!(
            (attribute(&entry, "shard.uri"), attribute(&entry, "shard.bytes")),
            (Some(&uri), Some(&Value::Int(7))),
            "{line}"
        );
        assert_eq!(
            attribute(&entry, "shard.start_ns"),
            Some(&Value::Int(1_772_424_000_000_000_000)),
            "{line}"
        );
        assert_eq!(attribute(&entry, "shard.end_ns"), Some(&Value::Int(1_772_427_600_000_000_000)), "{line}");
    }
}

#[test]
fn tags_with_own_column_become_labels() {
    let entry = one(
        r#"{"uri":"s3://logs/a","etag":"9f","tags":{"team":"pay","deployment":"web","a-b":"x","list":[1],"n":5}}"#,
        &[],
    );
    assert_eq!(entry.deployment, "web");
    assert_eq!(attribute(&entry, "loki.labels"), Some(&Value::Str("namespace,team".to_owned())));
    assert_eq!(
        (attribute(&entry, "team"), attribute(&entry, "a-b")),
        (Some(&Value::Str("pay".to_owned())), Some(&Value::Str("x".to_owned())))
    );
    assert_eq!(attribute(&entry, "etag"), Some(&Value::Str("9f".to_owned())));
}

#[test]
fn row_without_uri_and_malformed_line_are_rejected() {
    let (entries, rejected) = read(
        "{\"uri\":\"s3://logs/a\",\"time\":1772424000}\n{\"size\":5}\nplain \
         text\n\n{\"uri\":\"s3://logs/b\"}\n",
        &[],
    );
    let reasons: Vec<_> =
        rejected.samples().iter().map(|rejection| (rejection.line, rejection.reason)).collect();
    assert_eq!(reasons, [(2, LineRejectionReason::UriMissing), (3, LineRejectionReason::InvalidJson)]);
    let times: Vec<_> = entries.iter().map(|entry| entry.timestamp_ns).collect();
    assert_eq!(times, [Some(1_772_424_000_000_000_000), None], "a shard has no time of its neighbour");
}

#[test]
fn line_includes_available_size_and_time_range() {
    let hour = 3_600_000_000_000;
    for (bytes, start_ns, end_ns, wanted) in [
        (None, None, None, "u"),
        (Some(0), None, None, "u (0 B)"),
        (Some(999_950), Some(0), None, "u (1.0 MB, from 1970-01-01 00:00:00 UTC)"),
        (Some(1_500), None, Some(hour), "u (1.5 kB, until 1970-01-01 01:00:00 UTC)"),
        (None, Some(0), Some(25 * hour), "u (1970-01-01 00:00:00 to 1970-01-02 01:00:00 UTC)"),
    ] {
        assert_eq!(line_of("u", bytes, start_ns, end_ns), wanted);
    }
    assert_eq!(line_of("a\nb", None, None, None), "a b");
}
