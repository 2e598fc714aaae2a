//! Reads from an error which callee it is about, and shortens entries to examples.

use super::infrastructure::{Technology, is_remote_failure, technology_at, technology_in};
use regex::Regex;
use siltstone_core::{Entry, Value};
use siltstone_line::ERROR_KEYS;
use std::sync::LazyLock;

const SCANNED_BYTES_MAX: usize = 32 << 10;
const ADDRESSES_MAX: usize = 4;
const EXAMPLE_BYTES_MAX: usize = 200;

/// A stack frame such as `orders.js:45` looks like an address.
const SOURCE_EXTENSIONS: [&str; 16] =
    ["c", "cc", "cjs", "cpp", "cs", "ex", "go", "java", "js", "kt", "mjs", "php", "py", "rb", "rs", "ts"];

/// Words that precede a port or another number without being hosts.
const NO_HOSTS: [&str; 12] =
    ["at", "code", "errno", "error", "id", "line", "on", "pid", "port", "server", "status", "to"];

/// Each alternative captures a host and a possibly empty port.
static ADDRESS: LazyLock<Regex> = LazyLock::new(|| {
    let forms = [
        r"[a-z]://(?:[^ /@]+@)?HOST:?(\d{0,5})",
        r#"HOST['"]?(?: \([\d.]+\))?,? port[= ](\d{2,5})"#,
        r#"(?:^|[\s'"(=>])HOST(?:/[\d.]+)?:(\d{2,5})\b"#,
        r#"(?:ENOTFOUND |EAI_AGAIN |: lookup |UnknownHostException: |host name ")HOST()"#,
    ];
    let host = r"(\d{1,3}(?:\.\d{1,3}){3}|\[[\da-f:]{3,39}\]|[a-z][a-z\d.-]*[a-z\d])";
    let ascii = forms.join("|").replace("HOST", host).replace(r"\d", "[0-9]").replace(r"\b", r"(?-u:\b)");
    Regex::new(&ascii).expect("the expression is a constant")
});

/// What an error reveals about a call.
#[derive(Clone, Debug)]
pub(super) struct Mention {
    /// `HOST` or `HOST:PORT`, in order of appearance.
    pub(super) addresses: Vec<String>,
    pub(super) technology: Option<Technology>,
    pub(super) is_remote_failure: bool,
}

impl Mention {
    pub(super) fn of(entry: &Entry) -> Self {
        let mut text = String::from_utf8_lossy(&entry.body).into_owned();
        for (name, value) in entry.attributes.iter() {
            if ["err", "exc", "stack", "cause"].iter().any(|part| name.to_ascii_lowercase().contains(part)) {
                text += &format!("\n{value}");
            }
        }
        let text = &text[..text.floor_char_boundary(SCANNED_BYTES_MAX)];
        let addresses = Vec::from_iter(addresses_in(text).take(ADDRESSES_MAX));
        let by_port = addresses.iter().find_map(|address| technology_at(address.rsplit_once(':')?.1));
        let technology = by_port.or_else(|| technology_in("client", text.as_bytes()));
        Self { addresses, technology, is_remote_failure: is_remote_failure(text) }
    }
}

fn addresses_in(text: &str) -> impl Iterator<Item = String> {
    ADDRESS.captures_iter(text).filter_map(|found| {
        let ((_, [host, port]), place) = (found.extract(), found.get(0)?.range());
        let is_frame = host.rsplit_once('.').is_some_and(|(_, end)| SOURCE_EXTENSIONS.contains(&end));
        let before = text[..place.start].trim_end_matches([':', ' ', '"']);
        // Access logs begin with the client.
        let is_client = before.is_empty()
            || before.ends_with(['[', ']'])
            || ["client", "remote_addr"].iter().any(|word| before.ends_with(word))
            || text[place.end..].starts_with("->");
        let host = if matches!(host, "localhost" | "[::1]") { "127.0.0.1" } else { host };
        (!is_frame && !NO_HOSTS.contains(&host) && !is_client && host.len() <= EXAMPLE_BYTES_MAX)
            .then(|| format!("{host}:{port}").trim_end_matches(':').to_owned())
    })
}

/// Returns one short line of an entry: its message with its error, or the exception of a traceback.
#[must_use]
pub fn example_of(entry: &Entry) -> String {
    let (text, error) = match siltstone_line::message(&entry.body) {
        Some(message) => (message.text, message.error),
        None => {
            let error = entry.attributes.iter().find(|(name, _)| ERROR_KEYS.contains(&name.as_str()));
            let error = error.map(|(_, value)| value).map(Value::to_string);
            (String::from_utf8_lossy(&entry.body).into_owned(), error)
        }
    };
    let text = error.map_or_else(|| text.clone(), |error| format!("{text}: {error}"));
    let mut lines = text.lines().filter(|line| line.starts_with(|first: char| !first.is_whitespace()));
    let line = if text.contains("Traceback (most recent") { lines.next_back() } else { lines.next() };
    let line = Vec::from_iter(line.unwrap_or(&text).split_whitespace()).join(" ");
    let ellipsis = if line.len() > EXAMPLE_BYTES_MAX { "…" } else { "" };
    format!("{}{ellipsis}", &line[..line.floor_char_boundary(EXAMPLE_BYTES_MAX)])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn callees_are_found_but_not_clients_frames_or_passwords() {
        for (text, expected) in [
            ("read tcp 10.0.0.1:4711->10.0.0.2:5432: i/o timeout", "10.0.0.2:5432"),
            ("Pool(host='stock', port=8080): Read timed out", "stock:8080"),
            ("server at \"db.prod\" (10.1.1.1), port 5432 failed", "db.prod:5432"),
            ("dial amqp://guest:secret@queue/main failed", "queue"),
            ("Connection refused: stock/10.2.2.2:80", "stock:80"),
            ("connecting to localhost:6379.", "127.0.0.1:6379"),
            ("getaddrinfo ENOTFOUND api.example.com", "api.example.com"),
            ("at 12:00:01 run (stock.js:45:11), client: 10.0.0.9:555", ""),
        ] {
            assert_eq!(Vec::from_iter(addresses_in(text)).join(" "), expected, "{text}");
        }
    }

    proptest! {
        #[test]
        fn any_entry_gives_a_short_line(text in "(a://|, port |é|[a1.: \n\"{}=]){0,300}") {
            let entry = Entry { body: text.into(), ..Entry::default() };
            let example = example_of(&entry);
            prop_assert!(example.len() <= EXAMPLE_BYTES_MAX + 3 && !example.contains('\n'));
            prop_assert!(Mention::of(&entry).addresses.len() <= ADDRESSES_MAX);
        }
    }
}
