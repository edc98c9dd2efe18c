//! Query syntax: words, `"phrases"`, `-excluded`, `prefix*` and `#tags`. Every text is a query; other signs separate words.

use std::collections::BTreeSet;

use entity::data;
use social::posts::api::TagName;

use crate::search::index::{Clause, IndexQuery, Keyword, Matcher, PhraseTerm};
use crate::search::text::hangul::{in_other_layout, is_consonant, keystrokes, without_particle};
use crate::search::text::{Run, Script, name_key, runs, tokens};

/// Shortest word in which a typing error is tolerated, and shortest with two, in keystrokes.
const FUZZY_KEYS_MIN: [usize; 2] = [4, 9];

/// Most words in which typing errors are tolerated. Each costs a pass over the dictionary.
const FUZZY_WORDS_MAX: usize = 8;

/// Boost of a Korean word with the particle that was typed.
const AS_TYPED_BOOST: u8 = 10;

/// How the words of a query match. Phrases, tags and exclusions always match as they are written.
#[data]
#[derive(Copy)]
pub enum Matching {
    /// All words: in any English form, with or without a Korean particle, or by their initial consonants.
    All,
    /// All words, also with typing errors, or typed in the wrong keyboard layout.
    Similar,
    /// Any word, or any two neighbouring characters in Korean and in scripts without spaces.
    Any,
}

/// A query as a user has typed it.
#[derive(Clone, Debug, Default)]
pub struct ParsedQuery {
    words: Vec<Word>,
    /// Phrases and tags.
    exact: Vec<Matcher>,
    excluded: Vec<Matcher>,
    /// The whole query as a name.
    name: String,
    /// Whether a part of it is only punctuation.
    has_junk: bool,
}

#[derive(Clone, Debug)]
struct Word {
    typed: String,
    /// One at least.
    runs: Vec<Run>,
    is_prefix: bool,
}

impl ParsedQuery {
    /// Parses a text. A quote that is left open ends with it.
    pub fn of(text: &str) -> Self {
        let mut query = Self { name: name_key(text), ..Self::default() };
        let mut rest = text.trim_start();
        while !rest.is_empty() {
            let (is_excluded, part) = rest.strip_prefix('-').map_or((false, rest), |it| (true, it));
            let quoted = part.strip_prefix(is_quote);
            let (part, behind) = match quoted {
                Some(it) => it.split_once(is_quote).unwrap_or((it, "")),
                None => part.split_once(char::is_whitespace).unwrap_or((part, "")),
            };
            rest = behind.trim_start();
            let (runs, is_prefix) = (runs(part), part.ends_with('*'));
            if runs.is_empty() {
                query.has_junk = true;
                continue;
            }
            let word = Word { typed: part.trim_end_matches('*').to_owned(), runs, is_prefix };
            match (tag(&word).filter(|_| quoted.is_none()), is_excluded) {
                (Some(tag), true) => query.excluded.push(tag),
                (Some(tag), false) => query.exact.push(tag),
                (None, true) => {
                    query.excluded.push(phrase(&word.runs));
                    query.excluded.extend(word.prefix().filter(|_| word.runs.len() == 1));
                }
                (None, false) if quoted.is_some() && !is_prefix => {
                    query.exact.push(phrase(&word.runs));
                }
                (None, false) => query.words.push(word),
            }
        }
        query
    }

    /// Parses what is being typed: its last word may be unfinished.
    pub fn of_unfinished(text: &str) -> Self {
        let is_open = text.ends_with(|it: char| !it.is_whitespace() && !is_quote(it));
        let is_excluded = text.split_whitespace().next_back().is_some_and(|it| it.starts_with('-'));
        if is_open && !is_excluded { Self::of(&format!("{text}*")) } else { Self::of(text) }
    }

    /// Whether it asks for nothing. It may exclude something.
    pub fn is_empty(&self) -> bool {
        self.words.is_empty() && self.exact.is_empty()
    }

    /// Whether all of it has to be in what it finds. Otherwise any text could be made a suggestion.
    pub(super) fn is_literal(&self) -> bool {
        self.excluded.is_empty() && !self.has_junk
    }

    /// Whether it is something, and nothing but punctuation.
    pub(super) fn is_junk(&self) -> bool {
        self.has_junk && self.is_empty() && self.excluded.is_empty()
    }

    /// The next looser way of matching that may find more.
    pub fn looser(&self, than: Matching) -> Option<Matching> {
        let parts = self.words.iter().flat_map(|it| tokens(&it.runs)).filter(|it| !it.is_implied);
        match than {
            Matching::All if (1..=FUZZY_WORDS_MAX).contains(&self.words.len()) => {
                Some(Matching::Similar)
            }
            Matching::All | Matching::Similar => (parts.count() > 1).then_some(Matching::Any),
            Matching::Any => None,
        }
    }

    /// The query to the index, without filters.
    pub fn to_index(&self, matching: Matching) -> IndexQuery {
        let mut required: Vec<Clause> = self.exact.iter().cloned().map(Clause::from).collect();
        if matching == Matching::Any {
            let all = self.words.iter().flat_map(|it| terms(&it.runs)).filter(|it| !it.is_implied);
            let distinct: BTreeSet<_> = all.map(|it| it.text).collect();
            let term = |text| Matcher::Phrase(vec![PhraseTerm { text, is_implied: false }]);
            let any = Clause(distinct.into_iter().map(term).collect());
            required.extend(Some(any).filter(|it| !it.0.is_empty()));
        } else {
            for (at, word) in self.words.iter().enumerate() {
                word.add_clauses(
                    matching == Matching::Similar && at < FUZZY_WORDS_MAX,
                    &mut required,
                );
            }
        }
        let quoted = self.exact.iter().flat_map(|it| match it {
            Matcher::Phrase(terms) => terms.clone(),
            Matcher::Keywords(_)
            | Matcher::Prefix(_)
            | Matcher::Fuzzy(..)
            | Matcher::FuzzyPrefix(_) => Vec::new(),
        });
        // Where all bigrams are required, unigrams add nothing but the longest lists of the index.
        let scored = self.words.iter().flat_map(|it| terms(&it.runs)).chain(quoted);
        let scored = scored.filter(|it| matching != Matching::All || !it.is_implied);
        let scored: BTreeSet<_> = scored.map(|it| it.text).collect();
        let inflected =
            self.words.iter().filter(|it| matching == Matching::All && it.has_particle());
        let as_typed = inflected.map(|it| (phrase(&it.runs), AS_TYPED_BOOST));
        IndexQuery {
            required,
            excluded: self.excluded.clone(),
            scored: Vec::from_iter(scored),
            boosted: name_boosts(&self.name).into_iter().chain(as_typed).collect(),
            ..IndexQuery::default()
        }
    }
}

impl Word {
    fn add_clauses(&self, is_fuzzy: bool, to: &mut Vec<Clause>) {
        let (last, first) = self.runs.split_last().expect("a word has a run");
        let (text, prefix) = (last.word(), self.prefix());
        // No phrase ends with a prefix, so its beginning is a clause of its own.
        let is_split = prefix.is_some() && !first.is_empty();
        if is_split {
            to.push(phrase(first).into());
        }
        let runs = if is_split { &self.runs[first.len()..] } else { &self.runs };
        let mut any: Vec<_> = [phrase(runs)].into_iter().chain(prefix).collect();
        if last.script == Script::Hangul {
            any.extend(korean_forms(&runs[..runs.len() - 1], &text));
        }
        if is_fuzzy {
            let is_word = runs.len() == 1 && matches!(last.script, Script::Spaced | Script::Hangul);
            let forms = [Some(&*text), without_particle(&text)].into_iter().flatten();
            any.extend(forms.filter(|_| is_word).filter_map(|it| fuzzy(keystrokes(it))));
            let other = in_other_layout(&self.typed).filter(|it| it.chars().count() > 1);
            let is_whole = |it: &String| it.is_ascii() && !self.is_prefix;
            any.extend(other.map(|it| {
                if is_whole(&it) { Matcher::Keywords(vec![it]) } else { Matcher::Prefix(it) }
            }));
        }
        to.push(Clause(any));
    }

    fn has_particle(&self) -> bool {
        self.runs.last().is_some_and(|it| without_particle(&it.word()).is_some())
    }

    /// The words that its last run begins. In other scripts every part of a word matches anyway.
    fn prefix(&self) -> Option<Matcher> {
        let last = self.runs.last().filter(|_| self.is_prefix)?;
        let has_words = matches!(last.script, Script::Spaced | Script::Hangul);
        has_words.then(|| Matcher::Prefix(keystrokes(&last.word())))
    }
}

/// Boosts for those whose handle or tag is a name, and for others with such a name.
pub(super) fn name_boosts(key: &str) -> Vec<(Matcher, u8)> {
    let (main, any) = (Keyword::MainName(key), Keyword::Name(key));
    let boosts = [
        (Matcher::any([main]), 200),
        (Matcher::any([any]), 20),
        (Matcher::Prefix(any.to_string()), 20),
    ];
    if key.is_empty() { Vec::new() } else { boosts.into() }
}

/// A Korean word behind some other runs: without its particle, or as initial consonants.
fn korean_forms(before: &[Run], word: &str) -> Option<Matcher> {
    if before.is_empty() && word.chars().count() > 1 && word.chars().all(is_consonant) {
        return Some(Matcher::Prefix(Keyword::Initials(&keystrokes(word)).to_string()));
    }
    // The particle of a foreign word is a run of its own.
    if !before.is_empty() && without_particle(&format!("가나{word}")) == Some("가나") {
        return Some(phrase(before));
    }
    let stem = without_particle(word)?;
    // One syllable is a part of too many words.
    Some(if before.is_empty() && stem.chars().count() == 1 {
        Matcher::Keywords(vec![keystrokes(stem)])
    } else {
        phrase(&[before, &runs(stem)].concat())
    })
}

fn fuzzy(keys: String) -> Option<Matcher> {
    let count = keys.chars().count();
    let edits = FUZZY_KEYS_MIN.iter().map(|it| u8::from(count >= *it)).sum();
    // Another number is no typing error.
    (edits > 0 && !keys.contains(char::is_numeric)).then_some(Matcher::Fuzzy(keys, edits))
}

fn tag(word: &Word) -> Option<Matcher> {
    let name: TagName = word.typed.strip_prefix(['#', '＃'])?.parse().ok()?;
    let keyword = Keyword::Tag(&name.to_string()).to_string();
    Some(if word.is_prefix { Matcher::Prefix(keyword) } else { Matcher::Keywords(vec![keyword]) })
}

fn terms(runs: &[Run]) -> Vec<PhraseTerm> {
    tokens(runs)
        .into_iter()
        .map(|it| PhraseTerm { text: it.text, is_implied: it.is_implied })
        .collect()
}

fn phrase(runs: &[Run]) -> Matcher {
    Matcher::Phrase(terms(runs))
}

/// Phones type the curly ones.
fn is_quote(it: char) -> bool {
    matches!(it, '"' | '“' | '”' | '„' | '＂')
}

#[cfg(test)]
mod tests {
    use entity::search::Document;

    use super::Matching::{All, Any, Similar};
    use super::*;
    use crate::search::index::Entry;
    use crate::search::snippet::snippet;

    /// The strictest way in which a query finds a text.
    fn strictest(query: &ParsedQuery, text: &str) -> Option<Matching> {
        let tags = social::posts::api::tags(text).into_iter().map(String::from).collect();
        let entry = Entry::of(&Document { text: text.to_owned(), tags, ..Document::default() });
        let mut all = std::iter::successors(Some(All), |it| query.looser(*it));
        all.find(|it| query.to_index(*it).matches(&entry))
    }

    #[test]
    fn queries_find_what_users_expect() {
        let cases = [
            ("dogs running", "The dog runs.", Some(All)),
            ("dogs cats", "The dog runs.", Some(Any)),
            ("\"runs dog\"", "The dog runs.", None),
            ("“dog runs", "The dog runs.", Some(All)),
            ("dog -runs", "The dog runs.", None),
            ("dog -\"runs dog\"", "The dog runs.", Some(All)),
            ("dog -ru*", "The dog runs.", None),
            ("runni*", "running", Some(All)),
            ("\"the riv*", "the river", Some(All)),
            ("ann_l*", "ann_lee", Some(All)),
            ("resturant", "a restaurant", Some(Similar)),
            ("teh", "the", None),
            ("2025", "2026", None),
            ("12:30", "at 12:30", Some(All)),
            ("12:30", "30 to 12", Some(Any)),
            ("https://example.org/a?b=1", "see https://example.org/a?b=1", Some(All)),
            ("(((it's", "it’s", Some(All)),
            ("kind:post", "nothing", None),
            ("k*", "nothing", None),
            ("i*", "학교", None),
            ("iphone 15", "iPhone15를", Some(All)),
            ("c++", "vitamin C", None),
            ("C#", "in c#.", Some(All)),
            ("acme aesir", "Acme™ Æsir", Some(All)),
            ("ぽけもん", "ポケモン", Some(All)),
            ("🇰🇷", "in 🇰🇷", Some(All)),
            ("🇰🇷", "in 🇯🇵", None),
            ("#tea", "some #Tea", Some(All)),
            ("#tea", "some tea", None),
            ("학교", "고등학교에서", Some(All)),
            ("학교에서", "학교가 좋아", Some(All)),
            ("집에", "우리 집은", Some(All)),
            ("집에", "집중", None),
            ("사랑", "사과", None),
            ("iPhone을", "iphone이", Some(All)),
            ("여자친구", "여자 친구", Some(Any)),
            ("ㅇㅈㅊㄱ", "여자친구가", Some(All)),
            ("ㅋㅋ", "웃겨ㅋㅋㅋ", Some(All)),
            ("학ㄱ*", "학교", Some(All)),
            ("학꾜", "학교에서", Some(Similar)),
            ("dkssud", "안녕하세요", Some(Similar)),
            ("ㅗ디ㅣㅐ", "hello", Some(Similar)),
            ("北京", "我在北京大学", Some(All)),
            ("タワー", "東京ﾀﾜｰへ", Some(All)),
            ("ใช่", "ไม่ใช่ครับ", Some(All)),
            ("हिन्दी", "हिन्दू", Some(Similar)),
            ("🎉", "yay🎉", Some(All)),
        ];
        for (query, text, expected) in cases {
            assert_eq!(strictest(&ParsedQuery::of(query), text), expected, "{query} in {text}");
        }
    }

    #[test]
    fn arbitrary_text_is_a_query_and_finds_itself_in_quotes() {
        let seeds = ["-\"a b\" #c* 학교에서 ㅎㄱ", "東京 ไม่ e\u{301}\u{200B}ﷺ"].map(str::as_bytes);
        fuzz::target("search-query").seeds(seeds).run(|bytes| {
            let text: String = String::from_utf8_lossy(bytes).chars().take(60).collect();
            for matching in [All, Similar, Any] {
                let query = ParsedQuery::of_unfinished(&text).to_index(matching);
                assert!(query.required.iter().all(|it| !it.0.is_empty()));
                snippet(&query, &text);
            }
            let text = text.replace(is_quote, " ");
            assert_eq!(strictest(&ParsedQuery::of(&format!("\"{text}\"")), &text), Some(All));
        });
    }
}
