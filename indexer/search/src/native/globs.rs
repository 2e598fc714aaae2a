//! Namespace globs such as `team-*`. A glob matches only namespaces that the caller may read and reveals
//! nothing about others (NS-2).

use super::{NAMESPACES_MAX, SearchEngine, SearchError};
use siltstone_core::ReadScope;
use std::collections::BTreeSet;

/// `*` matches any text. Namespace names cannot contain it.
fn matches(glob: &str, name: &str) -> bool {
    let mut parts = glob.split('*');
    let Some(rest) = name.strip_prefix(parts.next().unwrap_or_default()) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)).is_some_and(|rest| rest.ends_with(last))
}

impl SearchEngine {
    /// Returns the namespaces that the names and globs can refer to. The caller's permissions must be checked
    /// for these.
    pub fn candidates(&self, requested: &[String]) -> BTreeSet<String> {
        // A request with more is rejected later.
        let requested = || requested.iter().take(NAMESPACES_MAX);
        let globs: BTreeSet<_> = requested().filter(|name| name.contains('*')).collect();
        let mut names: Vec<_> = requested().filter(|name| !name.contains('*')).cloned().collect();
        if !globs.is_empty() {
            let manifest = self.views.metadata().manifest();
            names.extend(
                manifest
                    .names
                    .keys()
                    .filter(|name| globs.iter().any(|glob| matches(glob, name)))
                    .map(ToString::to_string),
            );
        }
        // Building a set from all its names is several times as fast as inserting them.
        BTreeSet::from_iter(names)
    }
}

/// Replaces each glob with the matching candidates that the caller may read.
///
/// # Errors
/// [`SearchError::NoMatch`] if a glob matches none, or [`SearchError::TooManyNamespaces`]. A glob counts as
/// one.
pub fn expand_globs(
    mut names: Vec<String>,
    candidates: &BTreeSet<String>,
    scope: &ReadScope,
) -> Result<Vec<String>, SearchError> {
    if names.len() > NAMESPACES_MAX {
        return Err(SearchError::TooManyNamespaces);
    }
    let globs: Vec<_> = names.extract_if(.., |name| name.contains('*')).collect();
    let mut matched = BTreeSet::new();
    for glob in globs {
        let mut readable =
            candidates.iter().filter(|name| matches(&glob, name) && scope.may_read(name)).peekable();
        readable.peek().ok_or_else(|| SearchError::NoMatch { glob: glob.clone() })?;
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
    fn star_matches_any_text() {
        assert!(
            ["*", "team-*", "*-prod", "t*a*d", "team-a-prod*", "**"]
                .iter()
                .all(|glob| matches(glob, "team-a-prod"))
        );
        assert!(
            !["team", "a*", "*-a", "team-a*a-prod", "*prod*prod"]
                .iter()
                .any(|glob| matches(glob, "team-a-prod"))
        );
    }
}
