//! Compares this WordPiece with the `tokenizers` crate's, using the built-in model's vocabulary, on log lines
//! and on difficult text.

use super::*;
use crate::static_model::built_in_pieces;
use serde_json::{Map, Value, json};
use siltstone_testkit::{own_lines, real_lines};
use tokenizers::{EncodeOptions, Tokenizer};

fn reference(pieces: &[&str]) -> Tokenizer {
    let mut vocabulary: Map<String, Value> =
        pieces.iter().enumerate().map(|(id, piece)| ((*piece).to_owned(), json!(id))).collect();
    vocabulary.insert("[UNK]".to_owned(), json!(pieces.len()));
    let tokenizer = json!({
        "version": "1.0", "truncation": null, "padding": null, "added_tokens": [],
        "normalizer": {"type": "BertNormalizer", "clean_text": true, "handle_chinese_chars": true,
            "strip_accents": null, "lowercase": true},
        "pre_tokenizer": {"type": "BertPreTokenizer"}, "post_processor": null, "decoder": null,
        "model": {"type": "WordPiece", "unk_token": "[UNK]", "continuing_subword_prefix": "##",
            "max_input_chars_per_word": 100, "vocab": vocabulary},
    });
    tokenizers::from_str(&tokenizer.to_string()).unwrap()
}

struct Both {
    ours: WordPiece,
    theirs: Tokenizer,
    pieces: u32,
}

impl Both {
    fn new() -> Self {
        let pieces = built_in_pieces();
        Self {
            ours: WordPiece::new(pieces.iter().copied()),
            theirs: reference(&pieces),
            pieces: pieces.len() as u32,
        }
    }

    fn check(&self, text: &str) {
        let mut out = Vec::new();
        self.ours.cut(text, usize::MAX, &mut Scratch::default(), &mut out);
        out.iter_mut().filter(|id| **id == UNKNOWN).for_each(|id| *id = self.pieces);
        let theirs = self.theirs.encode(text, &EncodeOptions::no_specials()).wait().unwrap();
        assert_eq!(out, theirs[0].ids(), "{text:?}");
    }
}

#[test]
fn pieces_match_reference_on_lines() {
    let both = Both::new();
    own_lines(2_000).iter().for_each(|line| both.check(&line.body));
}

#[test]
#[ignore = "needs shared/data/vectors_entries.jsonl.gz"]
fn pieces_match_reference_on_real_lines() {
    let real = real_lines("vectors_entries.jsonl.gz", 2_000);
    let both = Both::new();
    real.lines.iter().for_each(|line| both.check(&line.body));
}

#[test]
fn pieces_match_reference_on_edge_cases() {
    let both = Both::new();
    let long = "x".repeat(100) + " " + &"y".repeat(101);
    let hard = [
        "",
        " \t\r\n\u{b}\u{c}",
        "Größe überschritten; naïve CAFÉ, ﬁne Ⅷ ½ ™",
        "İstanbul ŞİŞLİ ǅ ß ẞ Σίσυφος",
        "数据库拒绝连接 데이터베이스 データベース接続 ไม่สามารถ קשר اتصال",
        "a\u{0}b\u{7f}c\u{200b}d\u{ad}e\u{fffd}f\u{feff}g\u{e000}h\u{1b}[31mred\u{1b}[0m",
        "e\u{301}e\u{308}\u{301} \u{301}alone a\u{20dd}",
        "«quoted» “curly” … — ‰ § ¶ € £ ¥ + < = > ^ ` | ~ $",
        "😀 👩‍👩‍👧 𝒳 𠀀",
        "\u{a0}\u{2003}\u{3000}wide\u{2028}\u{2029}spaces\u{85}x",
        "[CLS] [UNK] ## ##ing a##b",
        &long,
    ];
    hard.iter().for_each(|text| both.check(text));
    // Test only older scripts: the reference uses an earlier Unicode version and classifies newer marks as
    // letters.
    for char in (0..0x590).chain(0x1e00..0x20c0).chain(0x2100..0x2e00).filter_map(char::from_u32) {
        both.check(&format!("ab{char}cd {char}"));
    }
}
