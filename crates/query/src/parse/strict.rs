//! What a delete needs to know about how its query is written.

use super::token::{Spanned, Token, Value, WordForm};
use super::{Query, lexer, pairs, split};
use crate::identifier::Identifier;
use crate::names::NameSyntax;
use crate::reserved::ReservedField;

impl Query {
    /// Describes the first part that may have been meant otherwise, and how to write it instead.
    #[must_use]
    pub fn ambiguity(&self) -> Option<String> {
        if let Some(hint) = self.hints.first() {
            return Some(hint.text.clone());
        }
        if let Some(used) = self.names.iter().find(|used| used.written == NameSyntax::AsText) {
            return Some(format!(
                "{} is read as text: write {}:VALUE for the field, or put the text in double quotes",
                &self.text[used.span.start..used.span.end],
                crate::Field::Attribute(used.name.clone()),
            ));
        }
        let filter = split(&self.text).filter;
        let mut names = pairs::find(filter, &lexer::lex(filter).ok()?).into_iter().map(|pair| pair.name.text);
        let name = names.find(|name| ReservedField::from_name(name).is_some())?;
        Some(format!(
            "{name}= has two meanings: write {name}:VALUE for the built-in field, or \"{name}\":VALUE for \
             the field of a line"
        ))
    }

    /// Returns the words and phrases that are or contain an address or an id.
    #[must_use]
    pub fn identifiers(&self) -> Vec<Identifier> {
        let parts = split(&self.text);
        let filter = lexer::lex(parts.filter).map(|tokens| pairs::split(parts.filter, tokens));
        let stages =
            parts.stages.iter().map(|stage| lexer::lex_where(&self.text[..stage.end], stage.keyword.end));
        let identifier = |Spanned { token, .. }| match token {
            Token::Value(Value::Word(word))
                if !word.is_prefix && matches!(word.form, WordForm::Plain | WordForm::Slop(0)) =>
            {
                Identifier::of(&word.text)
            }
            _ => None,
        };
        stages.chain([filter]).flatten().flatten().filter_map(identifier).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::{ParseOptions, parse};

    #[test]
    fn forms_that_could_mean_something_else_are_ambiguous() {
        let ambiguity = |text| parse(text, &ParseOptions { now_ns: 0 }).unwrap().ambiguity();
        for text in [
            "user_id = 4711",
            "user_id == 4711",
            "user_id =4711",
            "user_id= 4711",
            "user_id: 4711",
            r#""user id"=4711"#,
            "user_id=4711, user_id=12",
            "user='ann'",
            "login (user_id=4711)",
            "pod=web-1",
            "ann or bob",
            "ann | bob",
            "user in (ann, bob)",
            "debug",
            "sim>=89490200001234567891",
        ] {
            assert!(ambiguity(text).is_some(), "{text}");
        }
        for text in ["user_id=4711", r#""user_id = 4711""#, "pod:web-1", "ann OR bob", r#"zip:"90"*"#, "*"] {
            assert_eq!(ambiguity(text), None, "{text}");
        }
    }
}
