//! Index entry: a document as tokens, which have positions and are scored, and keywords, which only match.

use std::collections::BTreeSet;
use std::fmt;

use entity::digest::sha256;
use entity::search::{Document, Readers};
use entity::{Id, Time};

use crate::search::text::hangul::{initials, keystrokes, without_particle};
use crate::search::text::{Run, Script, name_key, runs, tokens};

/// What the keywords begin with that facets count.
pub const FACETS: [&str; 3] = [":kind:", ":author:", ":tag:"];

/// A document, analysed.
#[derive(Clone, Debug)]
pub struct Entry {
    /// [`Document::at`]
    pub at: Time,
    /// Whether it has an audience. Engines keep such entries in fields of their own, which only private queries read.
    pub is_private: bool,
    /// In the order of their positions. None has white space.
    pub tokens: Vec<String>,
    /// Whole words and [`Keyword`]s.
    pub keywords: BTreeSet<String>,
}

/// A keyword other than a word. It begins with a colon, which no word or prefix of one has.
#[derive(Clone, Copy, Debug)]
pub enum Keyword<'a> {
    /// [`Document::kind`]
    Kind(&'a str),
    /// [`Document::author`]
    Author(Id),
    /// One of [`Document::tags`].
    Tag(&'a str),
    /// One of [`Document::audience`].
    Readers(Readers),
    /// One of [`Document::names`], in keystrokes or initial consonants.
    Name(&'a str),
    /// The first of [`Document::names`], in keystrokes.
    MainName(&'a str),
    /// The initial consonants of a Korean word.
    Initials(&'a str),
}

impl fmt::Display for Keyword<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kind(it) => write!(f, ":kind:{it}"),
            Self::Author(it) => write!(f, ":author:{it}"),
            Self::Tag(it) => write!(f, ":tag:{it}"),
            Self::Readers(Readers::Account(it)) => write!(f, ":account:{it}"),
            Self::Readers(Readers::FollowersOf(it)) => write!(f, ":followers:{it}"),
            Self::Readers(Readers::MembersOf(it)) => write!(f, ":members:{it}"),
            Self::Name(it) => write!(f, ":name:{it}"),
            Self::MainName(it) => write!(f, ":main:{it}"),
            Self::Initials(it) => write!(f, ":initials:{it}"),
        }
    }
}

impl Entry {
    /// Analyses a document.
    pub fn of(document: &Document) -> Self {
        let Document { kind, at, author, audience, text, names, tags } = document;
        let runs = runs(text);
        let keys = names.iter().flat_map(|it| [name_key(it), name_key(&initials(it))]);
        let keys: Vec<_> = keys.filter(|it| !it.is_empty()).collect();
        let labels = [Keyword::Kind(kind)]
            .into_iter()
            .chain(author.map(Keyword::Author))
            .chain(tags.iter().map(|it| Keyword::Tag(it)))
            .chain(audience.iter().flatten().copied().map(Keyword::Readers))
            .chain(keys.first().map(|it| Keyword::MainName(it)))
            .chain(keys.iter().map(|it| Keyword::Name(it)));
        let words = runs.iter().flat_map(word_keywords);
        Self {
            at: *at,
            is_private: audience.is_some(),
            tokens: tokens(&runs).into_iter().map(|it| it.text).collect(),
            keywords: labels.map(|it| it.to_string()).chain(words).collect(),
        }
    }

    /// The keywords that facets count. A hashtag is no use of itself.
    pub fn facets(&self) -> impl Iterator<Item = &String> {
        let counted = if self.keywords.contains(":kind:tag") { &FACETS[..1] } else { &FACETS };
        self.keywords.iter().filter(|it| counted.iter().any(|facet| it.starts_with(facet)))
    }
}

/// The keywords by which prefixes, typing errors and initial consonants find a word.
pub(in crate::search) fn word_keywords(run: &Run) -> Vec<String> {
    match run.script {
        Script::Spaced => vec![run.word()],
        Script::Hangul => {
            let word = run.word();
            let forms = [Some(&*word), without_particle(&word)].into_iter().flatten();
            forms.map(keystrokes).chain([Keyword::Initials(&initials(&word)).to_string()]).collect()
        }
        Script::Unspaced | Script::Emoji => Vec::new(),
    }
}

/// Orders hits of equal rank, by their storage keys. It is below 2^63, for engines without unsigned numbers.
pub fn hit_id(key: &[u8]) -> u64 {
    u64::from_be_bytes(*sha256(key).first_chunk().expect("a digest is longer")) >> 1
}
