//! Other spellings of a word: joined, split, without an article, or with another long vowel.

use std::ops::Range;

use super::tokens::{Script, ScriptRun, runs};

/// Signs that some write within a word, and others leave out.
const JOINERS: [char; 9] = ['-', '‐', '‑', '.', '_', '\'', '’', '·', '・'];

/// The Arabic article, alone and behind a conjunction or a preposition.
const ARTICLES: [&str; 6] = ["ال", "وال", "بال", "كال", "فال", "لل"];

/// Fewest letters behind an article, and before a capital that begins a part of a word: iPhone is no phone.
const PART_CHARS_MIN: usize = 2;

/// Fewest letters of each part when a word is split by trial, and most letters of the word.
const SPLIT_LETTERS: (usize, usize) = (2, 20);

/// Fewest syllables of each part of a Korean word, and most of the word. Eight have twelve splits.
const SPLIT_SYLLABLES: (usize, usize) = (2, 8);

/// Short words that are no part of a split, because they stand next to any word: meat is not "me at".
const FUNCTION_WORDS: [&str; 22] = [
    "am", "an", "as", "at", "be", "by", "do", "he", "if", "in", "is", "it", "me", "my", "no", "of",
    "on", "or", "so", "to", "us", "we",
];

/// Fewest kana before a final long vowel that is optional. In shorter words, such as タワー, nobody leaves it out.
const KANA_MIN: usize = 3;

/// Digits of a number that may have thousands separators. With four, a year would match a decimal fraction.
const GROUPED_DIGITS: Range<usize> = 5..16;

/// What a text has besides its own runs: wifi for `Wi-Fi`, tax and return for `TaxReturn`, كتاب for الكتاب. Each comes with
/// the numbers of the runs that it stands for.
pub(in crate::search) fn variants(
    text: &str,
    runs: &[ScriptRun],
) -> Vec<(Range<usize>, Vec<ScriptRun>)> {
    let is_joined = |one: &ScriptRun, next: &ScriptRun| {
        let between = text.get(one.span().end..next.span().start);
        between.and_then(|it| it.strip_prefix(JOINERS)) == Some("") && one.joins(next)
    };
    let (mut all, mut start) = (Vec::new(), 0);
    for chain in runs.chunk_by(is_joined) {
        let pairs = (start..).zip(chain.windows(2));
        let parts = pairs.chain((chain.len() > 2).then_some((start, chain)));
        all.extend(parts.map(|(at, it)| (at..at + it.len(), vec![ScriptRun::joined(it)])));
        start += chain.len();
    }
    for (at, run) in runs.iter().enumerate().filter(|it| it.1.script == Script::Spaced) {
        let parts = split_at_capitals(text, run).or_else(|| without_article(run));
        all.extend(parts.map(|it| (at..at + 1, it)));
    }
    all
}

fn split_at_capitals(text: &str, run: &ScriptRun) -> Option<Vec<ScriptRun>> {
    let is = |at: usize, case: fn(char) -> bool| {
        run.chars.get(at).is_some_and(|it| text[it.1.clone()].starts_with(case))
    };
    let is_small = |at| is(at, char::is_lowercase);
    let (mut parts, mut start) = (Vec::new(), 0);
    for at in (PART_CHARS_MIN..run.chars.len()).filter(|it| is(*it, char::is_uppercase)) {
        // Behind capitals one small letter is a plural, as in URLs.
        if is_small(at - 1) || is_small(at + 1) && is_small(at + 2) {
            parts.push(run.part(start..at));
            start = at;
        }
    }
    (start > 0).then(|| [parts, vec![run.part(start..run.chars.len())]].concat())
}

fn without_article(run: &ScriptRun) -> Option<Vec<ScriptRun>> {
    let word = (!run.chars[0].0.is_ascii()).then(|| run.word())?;
    let rest = ARTICLES.iter().find(|it| word.starts_with(**it))?.chars().count()..run.chars.len();
    (rest.len() >= PART_CHARS_MIN).then(|| vec![run.part(rest)])
}

/// The ways in which a compound may be written apart: in two words, or in Korean in any number.
pub(in crate::search) fn splits(run: &ScriptRun) -> Vec<Vec<ScriptRun>> {
    let (part_min, word_max) = match run.script {
        Script::Spaced if run.is_letters() => SPLIT_LETTERS,
        Script::Hangul => SPLIT_SYLLABLES,
        Script::Spaced | Script::Unspaced | Script::Emoji => return Vec::new(),
    };
    let (mut all, count) = (Vec::new(), run.chars.len());
    for at in (part_min..=count.saturating_sub(part_min)).filter(|_| count <= word_max) {
        let (head, rest) = (vec![run.part(0..at)], run.part(at..count));
        if [&head[0], &rest].iter().any(|it| FUNCTION_WORDS.contains(&&*it.word())) {
            continue;
        }
        let deeper = if run.script == Script::Hangul { splits(&rest) } else { Vec::new() };
        all.extend([vec![rest]].into_iter().chain(deeper).map(|it| [head.clone(), it].concat()));
    }
    all
}

/// A number without its thousands separators, or with them if it has none.
pub(in crate::search) fn regrouped(own: &[ScriptRun]) -> Option<Vec<ScriptRun>> {
    let digits: String = own.iter().map(ScriptRun::word).collect();
    if !GROUPED_DIGITS.contains(&digits.len()) || !digits.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let groups = digits.as_bytes().rchunks(3).rev();
    let groups: Vec<_> = groups.map(String::from_utf8_lossy).collect();
    if own.len() == 1 {
        return Some(runs(&groups.join(" ")));
    }
    own.iter().map(ScriptRun::word).eq(groups).then(|| runs(&digits))
}

/// A Japanese word in which the katakana lose their final long vowel, or gain one: サーバ for サーバー.
pub(in crate::search) fn with_other_long_vowels(typed: &str) -> Option<Vec<ScriptRun>> {
    let is_katakana = |it: &char| matches!(it, 'ァ'..='ヶ' | 'ー' | 'ｦ'..='ﾟ');
    let (chars, mut other) = (typed.chars().collect::<Vec<_>>(), String::new());
    for part in chars.chunk_by(|one, next| is_katakana(one) == is_katakana(next)) {
        let short = if let [short @ .., 'ー' | 'ｰ'] = part { short } else { part };
        let is_optional = is_katakana(&part[0]) && short.len() >= KANA_MIN;
        other.extend(if is_optional { short } else { part });
        other.extend((is_optional && short == part).then_some('ー'));
    }
    (other != typed).then(|| runs(&other))
}
