//! Query syntax: words, `"phrases"`, `-excluded`, `prefix*`, `#tags` and filters. Other signs separate words.

use std::collections::BTreeSet;

use entity::data;
use social::posts::api::TagName;

use crate::search::api::SynonymTokens;
use crate::search::filters::{Filters, name_and_value};
use crate::search::index::{Clause, IndexQuery, Keyword, Matcher};
use crate::search::ranking::{boosts, scored};
use crate::search::text::hangul::without_particle;
use crate::search::text::{name_key, runs};
use crate::search::word::Word;

/// Most words in which typing errors are tolerated. Each costs a pass over the dictionary.
const FUZZY_WORDS_MAX: usize = 8;

/// So many of the first words have other spellings and synonyms. `OpenSearch` takes 1,024 clauses.
const EXPANDED_WORDS_MAX: usize = 8;

/// How the words of a query match. Phrases, tags and exclusions always match as they are written.
#[data]
#[derive(Copy)]
pub enum Matching {
    /// All words: in any English form or spelling, as synonyms, with or without a Korean particle, or by their initial consonants.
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
    quoted: Vec<Word>,
    /// The conditions of phrases and tags.
    exact: Vec<Clause>,
    excluded: Vec<Matcher>,
    pub(super) filters: Filters,
    /// Its words, phrases and tags as one name.
    name: String,
    /// Whether a part of it is only punctuation.
    has_junk: bool,
}

impl ParsedQuery {
    /// Parses a text. A quote that is left open ends with it.
    pub fn of(text: &str) -> Self {
        let mut query = Self::default();
        let mut rest = text.trim_start();
        while !rest.is_empty() {
            let (is_excluded, part) = without_minus(rest).map_or((false, rest), |it| (true, it));
            let quoted = part.strip_prefix(is_quote);
            let (part, behind) = match quoted {
                Some(it) => it.split_once(is_quote).unwrap_or((it, "")),
                None => part.split_once(char::is_whitespace).unwrap_or((part, "")),
            };
            rest = behind.trim_start();
            if let Some(filter) = name_and_value(part).filter(|_| quoted.is_none()) {
                query.filters.is_invalid |= query.filters.add(filter, is_excluded).is_none();
                continue;
            }
            let Some(word) = Word::of(part) else {
                query.has_junk = true;
                continue;
            };
            query.name.extend([part, " "].into_iter().filter(|_| !is_excluded));
            match (tag(&word).filter(|_| quoted.is_none()), is_excluded) {
                (Some(tag), true) => query.excluded.extend(tag.0),
                (Some(tag), false) => query.exact.push(tag),
                (None, true) => {
                    query.excluded.push(word.exclusion());
                    query.excluded.extend(word.prefix().filter(|_| word.runs.len() == 1));
                }
                (None, false) if quoted.is_some() && !word.is_prefix => {
                    query.exact.extend(word.literals().chain([word.as_typed()]).map(Clause::from));
                    query.quoted.push(word);
                }
                (None, false) => query.words.push(word),
            }
        }
        query.name = name_key(&query.name);
        query.exact.dedup();
        query.words.iter_mut().take(EXPANDED_WORDS_MAX).for_each(Word::respell);
        query.expand(|words| match words {
            [one, next] => Vec::from_iter(one.joined_with(next)),
            _ => Vec::new(),
        });
        query
    }

    /// Parses what is being typed: its last word may be unfinished.
    pub fn of_unfinished(text: &str) -> Self {
        let last = text.rsplit(char::is_whitespace).next().unwrap_or(text);
        let is_open = last.ends_with(|it| !is_quote(it)) && without_minus(last).is_none();
        if is_open && name_and_value(last).is_none() {
            Self::of(&format!("{text}*"))
        } else {
            Self::of(text)
        }
    }

    /// Lets its words match their synonyms too.
    pub(super) fn add_synonyms(&mut self, thesaurus: &SynonymTokens) {
        self.expand(|words| {
            let typed = words.iter().map(|it| &*it.typed).collect::<Vec<_>>().join(" ");
            let forms = [&*typed].into_iter().chain(without_particle(&typed));
            forms.flat_map(|it| thesaurus.synonyms(&runs(it))).collect()
        });
    }

    /// Gives each stretch of words what may stand in its place.
    fn expand(&mut self, alternatives: impl Fn(&[Word]) -> Vec<Matcher>) {
        for end in 1..=self.words.len().min(EXPANDED_WORDS_MAX) {
            for start in 0..end {
                let found = alternatives(&self.words[start..end]);
                for word in &mut self.words[start..end] {
                    word.alternatives.extend_from_slice(&found);
                }
            }
        }
    }

    /// Whether it asks for nothing. It may exclude something.
    pub fn is_empty(&self) -> bool {
        self.words.is_empty() && self.exact.is_empty()
    }

    /// Whether all of it has to be in what it finds. Otherwise any text could be made a suggestion.
    pub(super) fn is_literal(&self) -> bool {
        self.excluded.is_empty() && !self.has_junk && !self.filters.is_given
    }

    /// Whether it is something, and nothing but punctuation.
    pub(super) fn is_junk(&self) -> bool {
        self.has_junk && self.is_empty() && self.excluded.is_empty()
    }

    /// The next looser way of matching that may find more.
    pub fn looser(&self, than: Matching) -> Option<Matching> {
        let parts = self.words.iter().flat_map(Word::needed_tokens);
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
        let mut required = self.exact.clone();
        if matching == Matching::Any {
            let distinct: BTreeSet<_> = self.words.iter().flat_map(Word::needed_tokens).collect();
            let others = self.words.iter().flat_map(|it| it.alternatives.clone());
            let any = Clause(
                distinct.into_iter().map(|it| Matcher::tokens([it])).chain(others).collect(),
            );
            required.extend(Some(any).filter(|it| !it.0.is_empty()));
        } else {
            for (at, word) in self.words.iter().enumerate() {
                word.add_clauses(
                    matching == Matching::Similar && at < FUZZY_WORDS_MAX,
                    &mut required,
                );
            }
        }
        let words: Vec<_> = self.words.iter().chain(&self.quoted).collect();
        IndexQuery {
            required,
            excluded: self.excluded.clone(),
            scored: scored(&words, matching),
            boosted: boosts(&words, &self.name, matching),
            ..IndexQuery::default()
        }
    }
}

fn tag(word: &Word) -> Option<Clause> {
    let name: TagName = word.typed.strip_prefix(['#', '＃'])?.parse().ok()?;
    let name = name.to_string();
    // An index that is not yet rebuilt has only the first.
    let forms = [Keyword::Tag(&name), Keyword::FoldedTag(&name)];
    let prefixes = forms.iter().map(|it| Matcher::Prefix(it.to_string()));
    Some(if word.is_prefix { Clause(prefixes.collect()) } else { Matcher::any(forms).into() })
}

/// What a leading minus excludes. Two hyphens begin an option, such as `--amend`, or are a dash.
fn without_minus(text: &str) -> Option<&str> {
    text.strip_prefix('-').filter(|it| !it.starts_with('-'))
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
            ("#cafe", "a #Café", Some(All)),
            ("#café", "a #cafe", Some(All)),
            ("#cafe*", "two #Cafés", Some(All)),
            ("#cafe", "a café", None),
            ("#tea", "some tea", None),
            ("학교", "고등학교에서", Some(All)),
            ("학교에서", "학교가 좋아", Some(All)),
            ("집에", "우리 집은", Some(All)),
            ("집에", "집중", None),
            ("사랑", "사과", None),
            ("iPhone을", "iphone이", Some(All)),
            ("여자친구", "여자 친구", Some(All)),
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

    fn finds(query: &str, text: &str) -> bool {
        strictest(&ParsedQuery::of(query), text) == Some(All)
    }

    #[test]
    fn spellings_find_each_other() {
        let pairs = "hifi=Hi-Fi,ebooks=e-book,vuejs=Vue.js,isnt=isn’t,usa=U.S.A.,open source=OpenSource,\
            hi fi=hifi,wi fi=wifi,set up=setup,note book=notebook,xml parser=XMLParser,서울여행=서울 여행,서울역맛집추천=서울역 맛집 추천,كتاب=الكتاب,علي=علی,\
            1403=۱۴۰۳,25=२५,电脑=電腦,サーバー=サーバ,サーバー管理=サーバ管理,먹다=먹었다,먹습니다=먹어요,보다=봤어,공부하다=공부했다";
        for (one, other) in pairs.split(',').filter_map(|it| it.split_once('=')) {
            assert!(finds(one, other) && finds(other, one), "{one} and {other}");
        }
        for emoji in "⏰ ⌚ ⭕ ▶️ 🆕 🆗 ‼️ 🅰️ 🀄 🇪🇸".split(' ') {
            assert!(finds(emoji, &format!("a🇺🇸{emoji}b")) && !finds(emoji, "a b"), "{emoji}");
        }
    }

    #[test]
    fn two_hyphens_exclude_nothing() {
        let text = "git commit --amend --no-edit";
        assert!(finds("commit --amend", text) && !finds("commit --amend", "git commit"));
        assert!(!ParsedQuery::of("--no-edit").is_empty() && finds("--no-edit", text));
        assert!(!finds("commit -\"--amend\"", text));
        assert_eq!(strictest(&ParsedQuery::of_unfinished("--ame"), text), Some(All));
    }

    #[test]
    fn numbers_match_with_and_without_thousands_separators() {
        for (one, other) in [("1000000", "1,000,000"), ("25000", "25.000"), ("120500", "120'500")] {
            assert!(finds(one, other) && finds(other, one), "{one} and {other}");
        }
        for (one, other) in [("2025", "2.025"), ("12345", "123.45"), ("1234567", "1234.567")] {
            assert!(!finds(one, other) && !finds(other, one), "{one} and {other}");
        }
    }

    #[test]
    fn other_words_are_told_apart() {
        let cases = [
            ("tax return", "TaxReturn2025.pdf", true),
            ("season", "the sea on the left", false),
            ("meat", "me at", false),
            ("retu*", "TaxReturn2025.pdf", true),
            ("open source", "#opensource", true),
            ("open source", "#OpenSource", true),
            ("e-book*", "ebook", true),
            ("anime -animal", "anime", true),
            ("anime -animal", "an animal", false),
            ("추천 -\"anime 추천\"", "animal 추천", true),
            ("추천 -\"anime 추천\"", "추천 anime", true),
            ("추천 -\"anime 추천\"", "anime 추천", false),
            ("\"anime\"", "animals", false),
            ("\"anime 추천\"", "animal 추천", false),
            ("\"dog runs\"", "dogs run; a dog that runs", false),
            ("\"a b\"", "a 집 b", false),
            ("\"wifi\"", "Wi-Fi", false),
            ("\"has:tea\"", "she has tea", true),
            ("iOS", "io", false),
            ("phone", "iPhone", false),
            ("15", "1.5", false),
            ("🇸🇪", "🇺🇸🇪🇸", false),
            ("고양이", "고양시", false),
            ("친구가", "친구를", true),
        ];
        for (query, text, expected) in cases {
            assert_eq!(finds(query, text), expected, "{query} in {text}");
        }
    }

    #[test]
    fn a_title_is_whole_without_the_site_of_a_page_or_the_extension_of_a_file() {
        for (kind, title, typed, expected) in [
            ("drive", "Budget - final.pdf", "budget final", true),
            ("file", "Budget - final.pdf", "budget", false),
            ("page", "Node.js - Manual", "node.js", true),
            ("page", "Release 3.38.1", "release 3.38", false),
        ] {
            let document = Document { kind, text: title.to_owned(), ..Document::default() };
            let whole = Matcher::any([Keyword::Title(&ParsedQuery::of(typed).name)]);
            assert_eq!(whole.matches(&Entry::of(&document)), expected, "{typed} for {title}");
        }
    }

    #[test]
    fn a_long_text_is_searched_across_its_pieces_and_to_its_end() {
        let text =
            format!("first {}across the seam {}last", "x ".repeat(32_760), "y ".repeat(2_000));
        assert!(finds("first \"across the seam\" last", &text));
    }

    #[test]
    fn synonyms_stand_for_words_and_phrases_outside_quotes() {
        let sets = [["TV", "television"], ["NYC", "New York"], ["폰", "휴대전화"]]
            .map(|it| it.map(str::to_owned));
        let thesaurus = SynonymTokens::of(sets.iter().map(|it| &it[..]));
        let cases = [
            ("televisions in new york", "TV in NYC", Some(All)),
            ("nyc", "New York", Some(All)),
            ("폰을", "휴대전화가", Some(All)),
            ("nyc", "York is new", None),
            ("york", "NYC", None),
            ("\"tv\"", "television", None),
        ];
        for (typed, text, expected) in cases {
            let mut query = ParsedQuery::of(typed);
            query.add_synonyms(&thesaurus);
            assert_eq!(strictest(&query, text), expected, "{typed} in {text}");
        }
    }

    #[test]
    fn a_downgraded_query_matches_entries_of_release_3() {
        let tokens = ["dog", "run", "far", "집"].map(str::to_owned).into();
        let entry = Entry { tokens, ..Entry::of(&Document::default()) };
        for (typed, expected) in
            [("far \"dogs running\"", true), ("far -dogs", false), ("dog -far집", false)]
        {
            let mut query = ParsedQuery::of(typed).to_index(All);
            query.downgrade();
            assert_eq!(query.matches(&entry), expected, "{typed}");
            assert!(!query.boosted.iter().any(|it| matches!(it.0, Matcher::Near(..))));
        }
    }

    #[test]
    fn arbitrary_text_is_a_query_and_finds_itself_in_quotes() {
        let seeds = ["-\"a b\" #c* 학교에서 ㅎㄱ", "東京 ไม่ e\u{301}\u{200B}ﷺ"].map(str::as_bytes);
        fuzz::target("search-query").seeds(seeds).run(|bytes| {
            let text: String = String::from_utf8_lossy(bytes).chars().take(60).collect();
            let parsed = ParsedQuery::of_unfinished(&text);
            for matching in [All, Similar, Any] {
                let query = parsed.to_index(matching);
                assert!(query.required.iter().all(|it| !it.0.is_empty()));
                snippet(&query, &text);
            }
            let text = text.replace(is_quote, " ");
            assert_eq!(strictest(&ParsedQuery::of(&format!("\"{text}\"")), &text), Some(All));
        });
    }
}
