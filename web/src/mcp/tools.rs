//! The tools: what an assistant reads of each, and the endpoint that answers it.

use super::brief;
use crate::backend::Backend;
use crate::params::Params;
use crate::{WebError, api};
use serde_json::{Map, Value, json};
use siltstone_core::{Clock, SystemClock};

/// An assistant pays for each line that it reads.
const LIMIT_DEFAULT: u32 = 10;
const LIMIT_MAX: u32 = 50;

/// A name and what is said of it.
type Parameter = (&'static str, &'static str);

const NAMESPACE: Parameter = ("namespace", "One, several with commas, or a glob such as team-* or *.");
const QUERY: Parameter = (
    "query",
    "A filter, such as: deployment:checkout severity>=warn \"connection refused\" (timeout OR reset) -retry latency_ms>250 pod:web-*. Words are \
     ANDed. No regular expressions. Left out: everything.",
);
const SINCE: Parameter = ("since", "From then on: 15m, 2h, 21:10 or 2026-01-31T08:00:00Z. Left out: all that is kept.");
const UNTIL: Parameter = ("until", "Before then, such as 5m or 2026-01-31T09:00:00Z. Left out: now.");
const NEAR: Parameter = ("near", "A description in plain words, where the exact ones are not known: the most alike come first.");
const LIMIT: Parameter = ("limit", "How many at most.");
const AS_FOUND: &str = "Exactly as in the row that search gave.";

pub(super) struct Tool {
    pub(super) name: &'static str,
    pub(super) description: &'static str,
    endpoint: &'static str,
    required: &'static [Parameter],
    optional: &'static [Parameter],
    /// From the endpoint's answer and the arguments to what the assistant gets.
    brief: fn(&Value, &Value) -> Value,
}

pub(super) static TOOLS: [Tool; 7] = [
    Tool {
        name: "namespaces",
        description: "Lists the namespaces that you may read, the largest first.",
        endpoint: "namespaces",
        required: &[],
        optional: &[],
        brief: brief::namespaces,
    },
    Tool {
        name: "what_changed",
        description: "Start here in an incident. Log patterns that are new, gone or at another rate than before, by deployment and the most \
                      surprising first, and the rollouts of that time. The earliest `at` is often nearest to the cause.",
        endpoint: "changes",
        required: &[NAMESPACE],
        optional: &[
            ("new_since", "When the trouble may have begun: 30m, 21:00 or 2026-01-31T08:00:00Z. Left out: the last hour."),
            UNTIL,
            QUERY,
            LIMIT,
        ],
        brief: brief::changes,
    },
    Tool {
        name: "patterns",
        description: "Sums up matching lines as patterns with exact counts, the most frequent first. Use it before search.",
        endpoint: "patterns",
        required: &[NAMESPACE],
        optional: &[QUERY, NEAR, SINCE, UNTIL, LIMIT],
        brief: brief::patterns,
    },
    Tool {
        name: "count",
        description: "Counts matching lines exactly, in all or by the most frequent values of a field.",
        endpoint: "count",
        required: &[NAMESPACE],
        optional: &[QUERY, ("by", "deployment, pod, container, severity, or any attribute or field of the line."), SINCE, UNTIL, LIMIT],
        brief: brief::count,
    },
    Tool {
        name: "histogram",
        description: "Counts matching lines over time: when something began, peaked and ended. Buckets without lines are left out.",
        endpoint: "histogram",
        required: &[NAMESPACE],
        optional: &[QUERY, SINCE, UNTIL],
        brief: brief::histogram,
    },
    Tool {
        name: "search",
        description: "Gives single lines, the newest first. Long ones are cut; a smaller limit shows more of each.",
        endpoint: "search",
        required: &[NAMESPACE],
        optional: &[QUERY, NEAR, SINCE, UNTIL, ("order", "newest, oldest or best."), LIMIT, ("page", "As `next` gives it.")],
        brief: brief::search,
    },
    Tool {
        name: "context",
        description: "Gives what the same container wrote before and after a line. Pass each of these fields that its row has.",
        endpoint: "context",
        required: &[("namespace", AS_FOUND), ("address", AS_FOUND), ("timestamp", AS_FOUND)],
        optional: &[("deployment", AS_FOUND), ("pod", AS_FOUND), ("container", AS_FOUND), LIMIT],
        brief: brief::context,
    },
];

impl Tool {
    fn parameters(&self) -> impl Iterator<Item = Parameter> {
        self.required.iter().chain(self.optional).copied()
    }

    pub(super) fn schema(&self) -> Map<String, Value> {
        let properties = self.parameters().map(|(name, description)| match name {
            "limit" => (name, json!({"type": "integer", "minimum": 1, "maximum": LIMIT_MAX, "default": LIMIT_DEFAULT, "description": description})),
            _ => (name, json!({"type": "string", "description": description})),
        });
        let required = self.required.iter().map(|(name, _)| *name).collect();
        Map::from_iter([("type".into(), json!("object")), ("properties".into(), properties.collect()), ("required".into(), required)])
    }

    pub(super) async fn call(&self, backend: &Backend, arguments: Map<String, Value>) -> Result<Value, WebError> {
        let mut params = Params::new(SystemClock.now_ns());
        params.add_json(&arguments);
        params.refuse_others(&self.parameters().map(|(name, _)| name).collect::<Vec<_>>())?;
        if self.optional.contains(&LIMIT) {
            params.add_form(format!("limit={}", params.limit(LIMIT_DEFAULT, LIMIT_MAX)?).as_bytes());
        }
        let answer = api::answer(self.endpoint, backend, &params).await?;
        Ok(brief::with_hints((self.brief)(&answer, &arguments.into()), &answer))
    }
}
