//! The tables of the CLI and their CSV form, pasted LogQL, and exports with parsed fields.

use crate::support::{Server, cli_on_terminal, cli_with, get, text};
use serde_json::{Value, json};

const ACCESS_LINE: &str =
    r#"10.0.0.1 - - [01/Jan/2026:00:02:00 +0000] "GET /cart HTTP/1.1" 502 17 "-" "curl/8""#;

struct Shop {
    server: Server,
    _data: tempfile::TempDir,
}

impl Shop {
    fn start() -> Self {
        let entries = [
            (0, "a", "paid status=200"),
            (1, "a", "paid status=200"),
            (60, "=b", "=1+1, \"odd\"\n\x1b[2J"),
            (120, "a", ACCESS_LINE),
        ];
        let lines = entries.map(|(second, pod, body): (i64, _, _)| {
            let time_ms = (1_767_225_600 + second) * 1_000;
            json!({"timestamp_ms": time_ms, "pod": pod, "body": body, "x,y": -1, "request_id": "r-17"})
                .to_string()
        });
        let data = tempfile::tempdir().unwrap();
        let server = Server::start(data.path(), &[]);
        let input = lines.join("\n");
        let output = cli_with(&["import", "-", "-n", "shop"], Some(server.grpc), Some(input.as_bytes()));
        assert!(output.status.success(), "{}", text(&output.stderr));
        Self { server, _data: data }
    }

    fn stdout(&self, line: &str) -> String {
        self.server.ok(&line.split(' ').collect::<Vec<_>>())
    }

    fn stderr(&self, line: &str) -> String {
        text(&self.server.cli(&line.split(' ').collect::<Vec<_>>()).stderr)
    }

    /// Checks that each command prints its text.
    fn assert_prints(&self, cases: &[(&str, &str)]) {
        for (line, expected) in cases {
            let printed = self.stdout(line);
            assert!(printed.contains(expected), "{line}: {printed}");
        }
    }
}

#[test]
fn tables_are_printed_as_csv_like_exports() {
    let shop = Shop::start();
    for query in ["*", "absent", "| stats avg(status) by pod", "| fields status"] {
        let [found, exported] =
            ["search", "export"].map(|command| shop.stdout(&format!("{command} -n shop -o csv {query}")));
        assert_eq!(found, exported);
    }
    shop.assert_prints(&[
        ("search -n shop odd -o csv", ",\"'=1+1, \"\"odd\"\"\n\x1b[2J\","),
        ("search -n shop cart -C 1 --fields pod,path -o csv", "\",true,/cart\n"),
        ("count -n shop -o csv", "namespace,count\nshop,4\n"),
        ("count -n shop --by pod -o csv", "pod,count\na,3\n'=b,1\n"),
        ("histogram -n shop --step 1m -o csv", "start,count\n2026-01-01T00:00:00.000000000Z,2\n"),
        ("trace r-17 -o csv", ",r-17,60000.0,59000.0\n"),
        ("status -o csv", "\nshop,4,"),
        ("retention -o csv", "name,retention,is_own\n*,forever,\nshop,forever,false\n"),
        ("write-limit set node --entries-per-s 900 -o csv", ",900,,retry,"),
        ("delete -n shop paid --dry-run -o csv", ",2,,true,,shop\n"),
    ]);
    let (_, screen) = cli_on_terminal(&shop.server, &["search", "-n", "shop", "odd", "-o", "csv"], &[], "");
    assert!(screen.contains(r"\u{1b}[2J") && !screen.contains('\x1b'), "{screen}");
}

#[test]
fn fields_and_namespaces_are_listed_and_counted() {
    let shop = Shop::start();
    shop.assert_prints(&[
        ("namespaces -o csv", "name,entries\nshop,4\n"),
        ("fields -n shop", "\nstatus\n"),
        ("count -n shop --by pod,status -o csv", "pod,status,count\na,200,2\n"),
        ("count -n shop --by x,y -o raw", "4\t-1\n"),
        ("histogram -n shop --by pod --step 2m", "a  =b\n2026-01-01T00:00:00Z  2   1\n2026-01-01T00:02"),
        ("histogram -n shop --by pod --step 1m -o csv", "\n2026-01-01T00:01:00.000000000Z,'=b,1\n"),
        ("search -n shop paid | stats count() by pattern", " 2  paid status=<*>\n"),
        ("patterns -n shop --rank bytes -l 1", &format!(" {}  ", ACCESS_LINE.len())),
    ]);
    assert!(shop.stderr("fields -n shpo").contains("did you mean shop?"));
    assert!(shop.stderr("changes --since 1h --until 2h").contains("--since must be before --until"));
    let notes = shop.stderr("histogram -n shop --by status -l 1 -o json");
    assert!(notes.contains("1 entry without the field") && notes.contains("has 2 values"), "{notes}");
}

#[test]
fn search_runs_logql_and_other_commands_name_it() {
    let shop = Shop::start();
    let search = "search -n shop --since 2026-01-01 --until 2026-01-01T00:05";
    assert_eq!(shop.stdout(&format!(r#"{search} --raw {{pod="a"}} != "paid""#)).trim_end(), ACCESS_LINE);
    let table = shop.stdout(&format!(r#"{search} -o csv sum by (pod) (count_over_time({{pod="a"}}[1h]))"#));
    assert!(table.starts_with("time,pod,value\n") && table.ends_with(",a,3\n"), "{table}");
    for command in ["count", "count -o json", "patterns", "histogram", "changes", "export", "explain"] {
        let notes = shop.stderr(&format!(r#"{command} -n shop {{pod="a"}} |= "paid""#));
        assert!(notes.contains("LogQL"), "{command}: {notes}");
    }
}

#[test]
fn exports_include_parsed_fields_on_request() {
    let shop = Shop::start();
    let entry = |more: &str| -> Value {
        serde_json::from_str(&shop.stdout(&format!("export -n shop cart{more}"))).unwrap()
    };
    for stage in ["", " | sort status"] {
        let mut found = entry(&format!("{stage} --with-fields"));
        let fields = found.as_object_mut().unwrap().remove("fields").unwrap();
        assert_eq!(json!([fields["status"], fields["path"]]), json!(["502", "/cart"]));
        assert_eq!(found, entry(stage));
    }
    let csv = get(shop.server.http, "/api/v1/export?namespace=shop&format=csv&with_fields=true");
    assert!(csv.contains(",attributes,fields\n") && csv.contains(r#"}","{""status"":""200""}""#), "{csv}");
    for more in ["--raw", "| fields pod"] {
        assert!(
            shop.stderr(&format!("export -n shop --with-fields {more}")).contains("--with-fields applies")
        );
    }
}
