//! The fields of the access logs of proxies, under the names that `access` gives to those of web servers. As
//! there, nothing depends on the length or the digits of a number, so a line and its pattern parse
//! identically.
//!
//! Sources: the default access log formats of Envoy and Istio; HAProxy's "HTTP log format"; the access logs
//! of AWS Application and Classic Load Balancers.

use crate::access::{
    AccessPlaces, is_number, is_time, method_and_path, quoted_after_space, word_after_space, word_before,
};
use crate::json::is_run;
use crate::tokenizer::text_end;
use memchr::memmem::Finder;
use std::ops::Range;
use std::sync::LazyLock;

/// Every such line has this in its quoted request.
pub(crate) const PROTOCOL: &[u8] = b" HTTP/";

static PROTOCOL_FINDER: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(PROTOCOL));

pub(crate) fn all_places(line: &[u8]) -> Option<AccessPlaces> {
    line.first().filter(|first| **first != b'{')?;
    let protocol = PROTOCOL_FINDER.find(line)?;
    let quote = memchr::memrchr(b'"', &line[..protocol])?;
    let end = text_end(line, quote)?;
    let (method, path) = method_and_path(&line[..end - 1], quote + 1)?;
    let [address, status, bytes, agent] = envoy(line, quote, end)
        .or_else(|| load_balancer(line, quote, end))
        .or_else(|| haproxy(line, quote))?;
    let address = address.start
        ..memchr::memrchr(b':', &line[address.clone()]).map_or(address.end, |port| address.start + port);
    Some([address, 0..0, method, without_origin(line, path), status, bytes, 0..0, agent])
}

/// The client with its port, the status, the size of the response and the user agent.
type ProxyPlaces = [Range<usize>; 4];

/// `[TIME] "REQUEST" STATUS FLAGS RECEIVED SENT DURATION UPSTREAM_TIME "FORWARDED_FOR" "AGENT"`. Istio has
/// three more values after the flags.
fn envoy(line: &[u8], quote: usize, end: usize) -> Option<ProxyPlaces> {
    let [b'[', time @ .., b']'] = &line[word_before(line, quote)?] else { return None };
    let status = number_after(line, end).filter(|_| is_iso_time(time))?;
    let mut values = std::iter::successors(word_after_space(line, status.end), |before| {
        let quoted = quoted_after_space(line, before.end).map(|text| text.start - 1..text.end + 1);
        quoted.or_else(|| word_after_space(line, before.end))
    });
    let received = values.by_ref().take(5).find(|value| is_number(&line[value.clone()]))?;
    let sent = number_after(line, received.end)?;
    let agent = values.nth(4).and_then(|agent| quoted_after_space(line, agent.start - 1));
    Some([0..0, status, sent, agent.unwrap_or_default()])
}

/// `TIME BALANCER CLIENT TARGET SECONDS SECONDS SECONDS STATUS TARGET_STATUS RECEIVED SENT "REQUEST" "AGENT"`
fn load_balancer(line: &[u8], quote: usize, end: usize) -> Option<ProxyPlaces> {
    let mut words = std::iter::successors(word_before(line, quote), |after| word_before(line, after.start));
    let sent = words.next().filter(|sent| is_number(&line[sent.clone()]))?;
    let status = words.nth(2).filter(|status| is_number(&line[status.clone()]))?;
    let client = words.nth(4)?;
    is_iso_time(&line[words.nth(1)?])
        .then(|| [client, status, sent, quoted_after_space(line, end).unwrap_or_default()])
}

/// `CLIENT [TIME] FRONTEND BACKEND/SERVER TIMERS STATUS SENT … "REQUEST"`, possibly after syslog's
/// `haproxy[7]:`.
fn haproxy(line: &[u8], quote: usize) -> Option<ProxyPlaces> {
    let head = &line[..quote];
    let bracket = memchr::memchr_iter(b'[', head).take(4).find(|bracket| is_time(&head[bracket + 1..]))?;
    let client = word_before(head, bracket)?;
    let mut words = std::iter::successors(word_after_space(head, client.end), |before| {
        word_after_space(head, before.end)
    });
    let timers =
        words.nth(3).filter(|timers| memchr::memchr_iter(b'/', &head[timers.clone()]).count() == 4)?;
    let status = number_after(head, timers.end)?;
    Some([client, status.clone(), word_after_space(head, status.end)?, 0..0])
}

/// Returns the upstream and the milliseconds in an access log of HAProxy, Envoy or Istio.
#[must_use]
pub fn proxied_call(line: &[u8]) -> Option<(&str, f64)> {
    let [_, _, _, _, status, sent, ..] = all_places(line)?;
    let (before, after) =
        (str::from_utf8(&line[..status.start]).ok()?, str::from_utf8(&line[sent.end..]).ok()?);
    if !before.ends_with("\" ") {
        let mut words = before.split_whitespace().rev();
        let duration_ms = words.next()?.rsplit_once('/')?.1.parse().ok()?;
        return Some((words.next()?.split_once('/')?.0, duration_ms));
    }
    // The upstream's address is the fifth quoted value, and Istio's cluster follows it.
    let mut parts = after.split('"');
    let duration_ms = parts.next()?.split_whitespace().next()?.parse().ok()?;
    let address = parts.nth(8)?;
    let upstream = parts.next()?.split_whitespace().next().unwrap_or(address.trim_start_matches("tcp://"));
    Some((upstream, duration_ms))
}

fn number_after(line: &[u8], at: usize) -> Option<Range<usize>> {
    word_after_space(line, at).filter(|word| is_number(&line[word.clone()]))
}

/// Whether it looks like `2026-03-02T04:02:21.373Z`.
fn is_iso_time(text: &[u8]) -> bool {
    let mut parts = text.split(|byte| !is_run(*byte));
    parts.by_ref().take(4).all(is_number) && parts.next().is_some_and(is_number)
}

/// Load balancers, and HAProxy for HTTP/2, log the whole URL.
fn without_origin(line: &[u8], target: Range<usize>) -> Range<usize> {
    let url = &line[target.clone()];
    let Some(rest) = url.strip_prefix(b"https://").or_else(|| url.strip_prefix(b"http://")) else {
        return target;
    };
    target.end - rest.len() + memchr::memchr(b'/', rest).unwrap_or(rest.len())..target.end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxies_name_their_upstream() {
        let envoy =
            r#"[2026-03-02T04:02:21.373Z] "GET / HTTP/1.1" 200 - 0 9 31 30 "-" "curl" "7" "a" "b:80""#;
        let haproxy = r#"10.0.0.1:5 [02/Mar/2026:04:02:21.373] in cart/s1 0/0/1/9/31 200 7 "GET / HTTP/1.1""#;
        for (line, upstream) in
            [(envoy, "b:80"), (&format!("{envoy} outbound|cart -"), "outbound|cart"), (haproxy, "cart")]
        {
            assert_eq!(proxied_call(line.as_bytes()), Some((upstream, 31.0)), "{line}");
        }
    }
}
