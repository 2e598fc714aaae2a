//! Namespaces by a glob such as `team-*`. It stands for those that the caller may read, and tells nothing of others (NS-2).

use super::{AnswerError, Answers, NAMESPACES_MAX};
use siltstone_core::CallerScope;
use std::collections::BTreeSet;

/// `*` stands for any text. No namespace has it in its name.
fn matches(glob: &str, name: &str) -> bool {
    let mut parts = glob.split('*');
    let Some(rest) = name.strip_prefix(parts.next().unwrap_or_default()) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)).is_some_and(|rest| rest.ends_with(last))
}

impl Answers {
    /// The namespaces that names and globs may mean: those about which the caller's rights must be known.
    pub fn candidates(&self, asked: &[String]) -> BTreeSet<String> {
        // With more of them it is refused anyway.
        let (globs, mut names): (BTreeSet<_>, _) = asked.iter().take(NAMESPACES_MAX).cloned().partition(|name| name.contains('*'));
        if !globs.is_empty() {
            let manifest = self.views.metadata().manifest();
            names.extend(manifest.names.keys().filter(|name| globs.iter().any(|glob| matches(glob, name))).map(ToString::to_string));
        }
        names
    }
}

/// Replaces each glob by the readable ones of its candidates.
///
/// # Errors
/// [`AnswerError::NoMatch`] for a glob that has none.
pub fn expand_globs(asked: Vec<String>, candidates: &BTreeSet<String>, scope: &CallerScope) -> Result<Vec<String>, AnswerError> {
    if asked.len() > NAMESPACES_MAX {
        return Ok(asked);
    }
    let (globs, mut names): (Vec<_>, Vec<_>) = asked.into_iter().partition(|name| name.contains('*'));
    let mut matched = BTreeSet::new();
    for glob in globs {
        let mut readable = candidates.iter().filter(|name| matches(&glob, name) && scope.may_read(name)).peekable();
        readable.peek().ok_or_else(|| AnswerError::NoMatch { glob: glob.clone() })?;
        matched.extend(readable);
    }
    matched.retain(|name| !names.contains(name));
    names.extend(matched.into_iter().cloned());
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn a_star_stands_for_any_text() {
        assert!(["*", "team-*", "*-prod", "t*a*d", "team-a-prod*", "**"].iter().all(|glob| matches(glob, "team-a-prod")));
        assert!(!["team", "a*", "*-a", "team-a*a-prod", "*prod*prod"].iter().any(|glob| matches(glob, "team-a-prod")));
    }
}
