//! Request parameters, in all the formats that clients use.

use super::error::LokiError;
use axum::http::HeaderMap;
use siltstone_logql::{Direction, parse_duration_ns};

const NS_PER_S: i64 = 1_000_000_000;

/// Integers up to this length are seconds, and longer ones are nanoseconds.
const SECONDS_LEN_MAX: usize = 10;

/// The default length of a range without a start.
const SINCE_NS: i64 = 3_600 * NS_PER_S;

/// The number of steps in a range without an explicit step.
const STEPS_DEFAULT: i64 = 250;

/// The default number of lines in a response.
const LINES_DEFAULT: usize = 100;

/// The header with which a client selects the response encoding.
const ENCODING_HEADER: &str = "x-loki-response-encoding-flags";

/// Name-value pairs, in request order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct LokiParams(Vec<(String, String)>);

impl LokiParams {
    /// Parses a form body, followed by a URL query string. This never fails: invalid UTF-8 becomes
    /// replacement characters.
    pub(super) fn new(address: &str, form: &[u8]) -> Self {
        let all = form_urlencoded::parse(form).chain(form_urlencoded::parse(address.as_bytes()));
        Self(all.map(|(name, value)| (name.into_owned(), value.into_owned())).collect())
    }

    /// Returns the first non-empty value of a parameter.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0
            .iter()
            .find(|(known, value)| known == name && !value.is_empty())
            .map(|(_, value)| value.as_str())
    }

    /// Returns all non-empty values of these parameters.
    pub(super) fn all<'a>(&'a self, names: &'a [&str]) -> impl Iterator<Item = &'a str> {
        self.0
            .iter()
            .filter(|(name, value)| names.contains(&name.as_str()) && !value.is_empty())
            .map(|(_, value)| value.as_str())
    }

    /// Returns the minimum time between two lines of a result.
    pub(super) fn interval_ns(&self) -> Result<u64, LokiError> {
        let expected = "a duration such as 15s, or a number of seconds";
        Ok(self.read("interval", expected, |text| u64::try_from(duration_ns(text)?).ok())?.unwrap_or(0))
    }

    /// A time, in nanoseconds since the Unix epoch.
    pub(super) fn time_ns(&self, name: &'static str) -> Result<Option<i64>, LokiError> {
        let expected = "seconds or nanoseconds since 1970, or a timestamp such as 2026-03-02T04:00:00Z";
        self.read(name, expected, time_ns)
    }

    /// A time in one of the two formats of Loki's delete API. Other numbers, such as milliseconds or
    /// 20260302, would be read as times in 1970, and the delete would start there.
    pub(super) fn delete_time_ns(&self, name: &'static str) -> Result<Option<i64>, LokiError> {
        let expected =
            "seconds since 1970 with exactly 10 digits, or a timestamp such as 2026-03-02T04:00:00Z";
        self.read(name, expected, |text| {
            let is_seconds = text.len() == SECONDS_LEN_MAX && text.bytes().all(|byte| byte.is_ascii_digit());
            time_ns(text).filter(|_| is_seconds || text.contains(':'))
        })
    }

    /// Returns the start and end of the range. The default is the last hour.
    pub(super) fn range_ns(&self, now_ns: i64) -> Result<(i64, i64), LokiError> {
        let end_ns = self.time_ns("end")?.unwrap_or(now_ns);
        let since_ns = self.read("since", "a duration such as 3h", duration_ns)?.unwrap_or(SINCE_NS);
        // If the end is in the future, count back from now.
        let start_ns = self.time_ns("start")?.unwrap_or_else(|| end_ns.min(now_ns).saturating_sub(since_ns));
        if end_ns < start_ns { Err(LokiError::Time) } else { Ok((start_ns, end_ns)) }
    }

    /// Returns the step. The default gives a reasonable number of points for a chart.
    pub(super) fn step_ns(&self, (start_ns, end_ns): (i64, i64)) -> Result<i64, LokiError> {
        let expected = "a positive duration such as 15s, or a number of seconds";
        let given = self.read("step", expected, |text| duration_ns(text).filter(|ns| *ns > 0))?;
        Ok(given.unwrap_or_else(|| {
            (end_ns.saturating_sub(start_ns) / STEPS_DEFAULT / NS_PER_S).max(1) * NS_PER_S
        }))
    }

    /// Returns a positive integer parameter.
    pub(super) fn count(&self, name: &'static str, default: usize) -> Result<usize, LokiError> {
        let count = self
            .read(name, "a positive integer", |text| text.parse::<usize>().ok().filter(|count| *count > 0))?;
        Ok(count.unwrap_or(default))
    }

    /// Returns the line limit.
    pub(super) fn lines(&self, max: usize) -> Result<usize, LokiError> {
        let limit = self.count("limit", LINES_DEFAULT.min(max))?;
        if limit > max { Err(LokiError::Limit { limit, max }) } else { Ok(limit) }
    }

    /// Returns the sort direction.
    pub(super) fn direction(&self) -> Result<Direction, LokiError> {
        let direction =
            self.read("direction", "forward or backward", |text| match text.to_ascii_lowercase().as_str() {
                "forward" => Some(Direction::Forward),
                "backward" => Some(Direction::Backward),
                _ => None,
            })?;
        Ok(direction.unwrap_or(Direction::Backward))
    }

    fn read<T>(
        &self,
        name: &'static str,
        expected: &'static str,
        read: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, LokiError> {
        let Some(text) = self.get(name) else { return Ok(None) };
        match read(text) {
            Some(value) => Ok(Some(value)),
            None => Err(LokiError::Parameter { name, text: text.chars().take(100).collect(), expected }),
        }
    }
}

fn time_ns(text: &str) -> Option<i64> {
    if let Ok(number) = text.parse::<i64>() {
        return Some(if text.len() <= SECONDS_LEN_MAX { number.saturating_mul(NS_PER_S) } else { number });
    }
    if let Ok(seconds) = text.parse::<f64>() {
        // A float timestamp is only accurate to the microsecond.
        return seconds.is_finite().then(|| ((seconds * 1e6).round() as i64).saturating_mul(1_000));
    }
    i64::try_from(text.parse::<jiff::Timestamp>().ok()?.as_nanosecond()).ok()
}

fn duration_ns(text: &str) -> Option<i64> {
    match text.parse::<f64>() {
        Ok(seconds) => seconds.is_finite().then(|| (seconds * 1e9).round() as i64),
        Err(_) => parse_duration_ns(text),
    }
}

/// Whether the client wants per-line labels, categorized by origin.
pub(super) fn is_categorized(headers: &HeaderMap) -> bool {
    let flags = headers.get_all(ENCODING_HEADER).iter().filter_map(|flags| flags.to_str().ok());
    flags.flat_map(|flags| flags.split(',')).any(|flag| flag.trim() == super::shape::CATEGORIZE)
}

/// Whether Logs Drilldown sent the request. It can show a partial result.
pub(super) fn is_drilldown(headers: &HeaderMap) -> bool {
    let tags = headers.get_all("x-query-tags").iter().filter_map(|tags| tags.to_str().ok());
    tags.flat_map(|tags| tags.split(','))
        .any(|tag| tag.trim().eq_ignore_ascii_case("source=grafana-lokiexplore-app"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tenant::{TENANT_HEADER, tenants_of};
    use proptest::prelude::*;

    const NOW_NS: i64 = 1_766_574_000 * NS_PER_S;

    fn params(text: &str) -> LokiParams {
        LokiParams::new(text, b"")
    }

    #[test]
    fn times_parse_in_all_formats() {
        for (text, ns) in [
            ("1766574000", Some(NOW_NS)),
            ("1766574000000000000", Some(NOW_NS)),
            ("1766574000.5", Some(NOW_NS + NS_PER_S / 2)),
            ("2025-12-24T11:00:00Z", Some(NOW_NS)),
            ("2025-12-24T12:00:00.000+01:00", Some(NOW_NS)),
            ("4000000000", Some(4_000_000_000 * NS_PER_S)),
            ("9999999999", Some(i64::MAX)),
            ("0", Some(0)),
            ("now", None),
            ("NaN", None),
            ("inf", None),
        ] {
            assert_eq!(time_ns(text), ns, "{text}");
        }
    }

    #[test]
    fn ranges_and_steps_have_defaults_that_give_a_chart() {
        let range = |text: &str| params(text).range_ns(NOW_NS).expect(text);
        assert_eq!(range(""), (NOW_NS - SINCE_NS, NOW_NS));
        assert_eq!(range("start=1766573000"), (NOW_NS - 1_000 * NS_PER_S, NOW_NS));
        assert_eq!(range("end=1766575000"), (NOW_NS - SINCE_NS, NOW_NS + 1_000 * NS_PER_S));
        assert_eq!(range("since=10m"), (NOW_NS - 600 * NS_PER_S, NOW_NS));
        assert!(matches!(params("start=2&end=1").range_ns(NOW_NS), Err(LokiError::Time)));
        let step = |text: &str| params(text).step_ns((0, 3_600 * NS_PER_S)).ok();
        for (text, ns) in [("", 14), ("step=15000ms", 15), ("step=15", 15), ("step=1m", 60), ("step=2.0", 2)]
        {
            assert_eq!(step(text), Some(ns * NS_PER_S), "{text}");
        }
        assert_eq!((step("step=0"), step("step=-5s"), step("step=fast")), (None, None, None));
    }

    #[test]
    fn limits_directions_and_missing_parameters_are_validated() {
        assert_eq!(
            (params("").lines(5_000).ok(), params("limit=5000").lines(5_000).ok()),
            (Some(100), Some(5_000))
        );
        for wrong in ["limit=0", "limit=-1", "limit=5001", "limit=many"] {
            assert!(params(wrong).lines(5_000).is_err(), "{wrong}");
        }
        for (text, direction) in [
            ("", Direction::Backward),
            ("direction=FORWARD", Direction::Forward),
            ("direction=backward", Direction::Backward),
        ] {
            assert_eq!(params(text).direction().ok(), Some(direction), "{text}");
        }
        assert!(params("direction=up").direction().is_err());
        assert_eq!(
            ["", "interval=5s", "interval=-5s"].map(|text| params(text).interval_ns().ok()),
            [Some(0), Some(5_000_000_000), None]
        );
    }

    #[test]
    fn form_bodies_and_query_strings_parse_identically() {
        let mixed = LokiParams::new("query=%7Ba%3D%22x+y%22%7D&match%5B%5D=b&match[]=c", b"limit=7&match=d");
        assert_eq!(
            (mixed.get("query"), mixed.get("limit"), mixed.get("start")),
            (Some(r#"{a="x y"}"#), Some("7"), None)
        );
        assert_eq!(mixed.all(&["match[]", "match"]).collect::<Vec<_>>(), ["d", "b", "c"]);
    }

    #[test]
    fn headers_specify_tenants_and_line_encoding() {
        let mut headers = HeaderMap::new();
        assert_eq!((tenants_of(&headers), is_categorized(&headers)), (None, false));
        headers.insert(TENANT_HEADER, " shop|bank".parse().expect("a value"));
        headers.insert(ENCODING_HEADER, "other, categorize-labels".parse().expect("a value"));
        assert_eq!(
            (tenants_of(&headers), is_categorized(&headers)),
            (Some(vec!["shop".to_owned(), "bank".to_owned()]), true)
        );
    }

    proptest! {
        #[test]
        fn arbitrary_text_never_panics(text in "\\PC{0,30}", number in "[0-9.e+-]{0,25}") {
            for text in [text, number] {
                let _ = (time_ns(&text), duration_ns(&text));
                let _ = LokiParams::new(&text, text.as_bytes()).range_ns(NOW_NS);
            }
        }
    }
}
