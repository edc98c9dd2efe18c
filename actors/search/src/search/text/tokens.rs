//! Tokenizer: stemmed words, and unigrams and bigrams in Korean, Chinese, Japanese, Thai and their like.
//!
//! 학교에 is 학, 학교, 교, 교에, 에, at consecutive positions. So any part of a word is a phrase of tokens.

use std::ops::Range;

use frostem::{Algorithm, Stemmer};
use unicode_normalization::char::is_combining_mark;
use unicode_properties::UnicodeEmoji;
use unicode_properties::emoji::is_regional_indicator;

use crate::search::text::fold::fold;
use crate::search::text::hangul::{is_letter, is_syllable, keystrokes};

/// Longer words and names count by their beginning, in characters.
const WORD_CHARS_MAX: usize = 64;

/// The prefix of the token of an unstemmed word.
pub(in crate::search) const LITERAL_MARK: char = '=';

/// A token that no query has, so that no phrase reaches across it.
pub(in crate::search) const GAP: &str = "|";

/// A text as the index has it.
pub(in crate::search) struct Analysis {
    /// Its runs, and those of their variants.
    pub runs: Vec<ScriptRun>,
    /// Its [`tokens`], then its spaced words as [literals](literal), then the tokens of each variant.
    pub tokens: Vec<TextToken>,
}

impl Analysis {
    pub(in crate::search) fn of(text: &str) -> Self {
        let token = |text, span| TextToken { text, span, is_implied: false };
        let mut runs = runs(text);
        let mut all = tokens(&runs);
        let stretches = runs.split(|it| it.script != Script::Spaced).filter(|it| !it.is_empty());
        for (number, stretch) in stretches.enumerate() {
            all.extend((number > 0).then(|| token(GAP.to_owned(), 0..0)));
            all.extend(stretch.iter().map(|it| token(literal(it), it.span())));
        }
        for (_, variant) in variants(text, &runs) {
            all.push(token(GAP.to_owned(), 0..0));
            all.extend(tokens(&variant));
            runs.extend(variant);
        }
        Self { runs, tokens: all }
    }
}

/// How a script is cut into tokens.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(in crate::search) enum Script {
    /// Spaces separate words.
    Spaced,
    /// Spaces separate words with their particles.
    Hangul,
    /// Nothing separates words.
    Unspaced,
    /// Each character is a word, and each flag, which has two.
    Emoji,
}

/// Consecutive characters of one script, normalised.
#[derive(Clone, Debug)]
pub struct ScriptRun {
    pub(in crate::search) script: Script,
    /// Each with its bytes in the text.
    pub(super) chars: Vec<(char, Range<usize>)>,
}

/// A unit of text that has a position in the index.
#[derive(Clone, Debug)]
pub struct TextToken {
    /// Its normal form.
    pub text: String,
    /// Its bytes in the text.
    pub span: Range<usize>,
    /// Whether a bigram next to it has its character too.
    pub is_implied: bool,
}

fn script(it: char) -> Option<Script> {
    match it {
        _ if it.is_ascii() => it.is_ascii_alphanumeric().then_some(Script::Spaced),
        _ if is_syllable(it) || is_letter(it) => Some(Script::Hangul),
        '\u{2600}'..='\u{27BF}' | '\u{1F300}'..='\u{1FAFF}' => Some(Script::Emoji),
        // Below these are © and ®, which stand within phrases.
        '\u{2000}'..='\u{303F}' | '\u{1F000}'.. if it.is_emoji_char() => Some(Script::Emoji),
        _ if !it.is_alphanumeric() && !is_combining_mark(it) => None,
        // Thai, Lao, Tibetan, Myanmar; Khmer; kana and Han.
        '\u{E00}'..='\u{109F}'
        | '\u{1780}'..='\u{17FF}'
        | '\u{3005}'..='\u{9FFF}'
        | '\u{F900}'..='\u{FAFF}'
        | '\u{20000}'..='\u{3FFFF}' => Some(Script::Unspaced),
        _ => Some(Script::Spaced),
    }
}

/// The runs of a text. Spaces and punctuation are in none.
pub fn runs(text: &str) -> Vec<ScriptRun> {
    let (mut runs, mut before) = (Vec::<ScriptRun>::new(), None);
    fold(text, |it, span| {
        let now = script(it);
        match (now, runs.last_mut().filter(|_| before.is_some())) {
            (_, Some(run)) if run.takes(it, now) => return run.chars.push((it, span)),
            (Some(script), _) => runs.push(ScriptRun { script, chars: vec![(it, span)] }),
            (None, _) => {}
        }
        before = now;
    });
    runs
}

/// The tokens of some runs, in the order of their positions.
pub fn tokens(runs: &[ScriptRun]) -> Vec<TextToken> {
    let (mut tokens, stemmer) = (Vec::new(), Stemmer::new(Algorithm::English));
    for run in runs {
        if matches!(run.script, Script::Spaced | Script::Emoji) {
            let word = run.word();
            let is_english = word.bytes().all(|it| it.is_ascii_alphabetic());
            let text = if is_english { stemmer.stem(&word).into_owned() } else { word };
            tokens.push(TextToken { text, span: run.span(), is_implied: false });
            continue;
        }
        let is_implied = run.chars.len() > 1;
        for (at, (it, span)) in run.chars.iter().enumerate() {
            tokens.push(TextToken { text: it.to_string(), span: span.clone(), is_implied });
            if let Some((next, end)) = run.chars.get(at + 1) {
                let (text, span) = (String::from_iter([it, next]), span.start..end.end);
                tokens.push(TextToken { text, span, is_implied: false });
            }
        }
    }
    tokens
}

/// The token of a spaced word as it is written.
pub(in crate::search) fn literal(run: &ScriptRun) -> String {
    let mut word = run.word();
    word.insert(0, LITERAL_MARK);
    word
}

/// A name as it is typed, without spaces and punctuation.
pub(in crate::search) fn name_key(name: &str) -> String {
    let (mut letters, mut count) = (String::with_capacity(name.len()), 0);
    fold(name, |it, _| {
        if count < WORD_CHARS_MAX && script(it).is_some() {
            letters.push(it);
            count += 1;
        }
    });
    keystrokes(&letters)
}

impl ScriptRun {
    /// Whether the next character belongs to it. Letters and digits are words of their own; C++, C# and F# are words.
    fn takes(&self, next: char, script: Option<Script>) -> bool {
        let last = self.chars[self.chars.len() - 1].0;
        match script {
            None => matches!(next, '+' | '#') && ["c", "c+", "f"].contains(&&*self.word()),
            Some(Script::Emoji) => {
                self.chars.len() == 1 && is_regional_indicator(last) && is_regional_indicator(next)
            }
            Some(Script::Spaced) if last.is_ascii_digit() != next.is_ascii_digit() => false,
            Some(script) => script == self.script && !matches!(last, '+' | '#'),
        }
    }

    fn is_letters(&self) -> bool {
        self.chars[0].0.is_alphabetic()
    }

    /// Whether it and the next can be one word. Numbers cannot: 1.5 is not 15.
    pub(in crate::search) fn joins(&self, next: &Self) -> bool {
        self.script == next.script && self.is_letters() && next.is_letters()
    }

    /// One or more runs as one.
    pub(in crate::search) fn joined(runs: &[Self]) -> Self {
        Self {
            script: runs[0].script,
            chars: runs.iter().flat_map(|it| it.chars.clone()).collect(),
        }
    }

    /// One or more of its characters.
    pub(super) fn part(&self, chars: Range<usize>) -> Self {
        Self { script: self.script, chars: self.chars[chars].to_vec() }
    }

    pub(in crate::search) fn word(&self) -> String {
        self.chars.iter().map(|it| it.0).take(WORD_CHARS_MAX).collect()
    }

    /// Its bytes in the text.
    pub(in crate::search) fn span(&self) -> Range<usize> {
        self.chars[0].1.start..self.chars[self.chars.len() - 1].1.end
    }
}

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

/// Fewest kana before a final long vowel that is optional. In shorter words, such as タワー, it is never omitted.
const KANA_MIN: usize = 3;

/// Digits of a number that may have thousands separators. With four, a year would match a decimal fraction.
const GROUPED_DIGITS: Range<usize> = 5..16;

/// The variants of a text's runs: wifi for `Wi-Fi`, tax and return for `TaxReturn`, كتاب for الكتاب. Each comes with
/// the numbers of the runs that it replaces.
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
