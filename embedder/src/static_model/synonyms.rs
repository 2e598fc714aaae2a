//! The other forms of a word, and its synonyms. Word vectors rate "missing" closer to "missed" than to "does
//! not exist".

/// Lines of lowercase words and phrases, separated by commas.
const GROUPS: &str = include_str!("../../model/synonyms.txt");

/// Longer endings precede those that they end with.
const ENDINGS: [&str; 16] = [
    "ations", "ation", "ions", "ion", "ings", "ing", "ures", "ure", "ies", "ied", "ed", "es", "ly", "s", "e",
    "y",
];

/// Removes an English ending, so that "failure", "failing" and "fails" are equal.
pub(super) fn stem(word: &str) -> &str {
    let stem = ENDINGS
        .iter()
        .filter_map(|ending| word.strip_suffix(ending))
        .find(|stem| stem.len() >= 3 && !word.ends_with("ss"))
        .unwrap_or(word);
    match stem.as_bytes() {
        [_, _, .., before, last] if before == last && last.is_ascii() => &stem[..stem.len() - 1],
        _ => stem,
    }
}

/// Returns the synonyms of a word in any form, each as the stems of its words.
pub(super) fn synonyms(word: &str) -> Vec<Vec<&'static str>> {
    let groups = GROUPS.lines().filter(|line| !line.starts_with('#')).map(|line| line.split(", "));
    let own = groups.filter(|group| group.clone().any(|other| stem(other) == stem(word)));
    own.flatten().map(|phrase| phrase.split(' ').map(stem).collect()).collect()
}
