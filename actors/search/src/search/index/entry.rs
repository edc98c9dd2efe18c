//! Index entry: a document as tokens, which have positions and are scored, and keywords, which only match.

use std::collections::BTreeSet;
use std::fmt;

use entity::digest::sha256;
use entity::search::{Document, DocumentReaders};
use entity::{Id, Time};

use crate::search::text::fold::folded;
use crate::search::text::hangul::{dictionary_form, initials, keystrokes, without_particle};
use crate::search::text::tokens::{
    Analysis, GAP, Script, ScriptRun, name_key, runs, tokens, variants,
};
use crate::search::types::QUERY_CHARS_MAX;

/// Prefixes of the keywords that facets count.
pub const FACETS: [&str; 3] = [":kind:", ":author:", ":tag:"];

/// The version of documents and their analysis. Raise it when they change: each index is then rebuilt while it serves.
pub const ANALYSIS: u16 = 4;

/// The kinds whose first line is a title.
const TITLED: [&str; 3] = ["drive", "file", "page"];

/// Separators between the title of a page and the name of its site.
const TITLE_SEPARATORS: [&str; 5] = [" | ", " - ", " – ", " — ", " · "];

/// A text is analysed in pieces of about this size, because that takes many times its memory.
const PIECE_BYTES: usize = 64 << 10;

/// By how much the pieces overlap: the longest phrase.
const OVERLAP_BYTES: usize = 4 * QUERY_CHARS_MAX;

/// A document, analysed.
#[derive(Clone, Debug)]
pub struct IndexEntry {
    /// [`Document::at`]
    pub at: Time,
    /// Whether it has an audience. Engines keep such entries in fields of their own, which only private queries read.
    pub is_private: bool,
    /// In the order of their positions. None has white space.
    pub tokens: Vec<String>,
    /// Whole words and [`IndexKeyword`]s.
    pub keywords: BTreeSet<String>,
}

/// A keyword other than a word. It begins with a colon, which no word or prefix of one has.
#[derive(Clone, Copy, Debug)]
pub enum IndexKeyword<'a> {
    /// [`Document::kind`]
    Kind(&'a str),
    /// [`Document::author`]
    Author(Id),
    /// An element of [`Document::tags`].
    Tag(&'a str),
    /// One of [`Document::tags`], which is written without its accents. Facets do not count it.
    FoldedTag(&'a str),
    /// An element of [`Document::audience`].
    Readers(DocumentReaders),
    /// One of [`Document::names`], in keystrokes or initial consonants.
    Name(&'a str),
    /// The first of [`Document::names`], in keystrokes.
    MainName(&'a str),
    /// The initial consonants of a Korean word.
    Initials(&'a str),
    /// One of [`Document::attached`], or `link`.
    Has(&'a str),
    /// The title in keystrokes, with or without the name of the site or the extension.
    Title(&'a str),
    /// A token of the title.
    InTitle(&'a str),
}

impl fmt::Display for IndexKeyword<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kind(it) => write!(f, ":kind:{it}"),
            Self::Author(it) => write!(f, ":author:{it}"),
            Self::Tag(it) => write!(f, ":tag:{it}"),
            Self::FoldedTag(it) => write!(f, ":folded:{}", folded(it)),
            Self::Readers(DocumentReaders::Account(it)) => write!(f, ":account:{it}"),
            Self::Readers(DocumentReaders::FollowersOf(it)) => write!(f, ":followers:{it}"),
            Self::Readers(DocumentReaders::MembersOf(it)) => write!(f, ":members:{it}"),
            Self::Name(it) => write!(f, ":name:{it}"),
            Self::MainName(it) => write!(f, ":main:{it}"),
            Self::Initials(it) => write!(f, ":initials:{it}"),
            Self::Has(it) => write!(f, ":has:{it}"),
            Self::Title(it) => write!(f, ":title:{it}"),
            Self::InTitle(it) => write!(f, ":intitle:{it}"),
        }
    }
}

impl IndexEntry {
    /// Analyses a document.
    pub fn of(document: &Document) -> Self {
        let Document { kind, at, author, audience, text, names, tags, attached } = document;
        let link = (text.contains("https://") || text.contains("http://")).then_some("link");
        let title = text.lines().next().filter(|_| TITLED.contains(kind));
        let keys = names.iter().flat_map(|it| [name_key(it), name_key(&initials(it))]);
        let keys: Vec<_> = keys.filter(|it| !it.is_empty()).collect();
        let labels = [IndexKeyword::Kind(kind)]
            .into_iter()
            .chain(author.map(IndexKeyword::Author))
            .chain(tags.iter().flat_map(|it| [IndexKeyword::Tag(it), IndexKeyword::FoldedTag(it)]))
            .chain(attached.iter().copied().chain(link).map(IndexKeyword::Has))
            .chain(audience.iter().flatten().copied().map(IndexKeyword::Readers))
            .chain(keys.first().map(|it| IndexKeyword::MainName(it)))
            .chain(keys.iter().map(|it| IndexKeyword::Name(it)));
        let titles = title.into_iter().flat_map(|it| title_keywords(kind, it));
        let mut keywords: BTreeSet<_> = labels.map(|it| it.to_string()).chain(titles).collect();
        let mut tokens = Vec::new();
        for piece in pieces(text).map(Analysis::of) {
            tokens.extend((!tokens.is_empty()).then(|| GAP.to_owned()));
            tokens.extend(piece.tokens.into_iter().map(|it| it.text));
            keywords.extend(piece.runs.iter().flat_map(word_keywords));
        }
        Self { at: *at, is_private: audience.is_some(), tokens, keywords }
    }

    /// The keywords that facets count. A hashtag is no use of itself.
    pub fn facets(&self) -> impl Iterator<Item = &String> {
        let counted = if self.keywords.contains(":kind:tag") { &FACETS[..1] } else { &FACETS };
        self.keywords.iter().filter(|it| counted.iter().any(|facet| it.starts_with(facet)))
    }
}

/// Overlapping pieces of a text, cut at white space where there is some.
fn pieces(text: &str) -> impl Iterator<Item = &str> {
    let edge = move |at: usize| {
        let [from, to] = [at, at + OVERLAP_BYTES].map(|it| text.floor_char_boundary(it));
        from + text[from..to].find(char::is_whitespace).filter(|_| at > 0).unwrap_or(0)
    };
    let starts = (0..text.len()).step_by(PIECE_BYTES);
    starts.map(move |at| &text[edge(at)..edge(at + PIECE_BYTES + 2 * OVERLAP_BYTES)])
}

fn title_keywords(kind: &str, title: &str) -> Vec<String> {
    let separators: &[&str] = if kind == "page" { &TITLE_SEPARATORS } else { &["."] };
    let short = separators.iter().find_map(|it| title.rsplit_once(it)).map(|it| it.0);
    let whole = [title].into_iter().chain(short).map(name_key).filter(|it| !it.is_empty());
    let mut runs = runs(title);
    runs.extend(variants(title, &runs).into_iter().flat_map(|it| it.1));
    let parts = tokens(&runs).into_iter().map(|it| IndexKeyword::InTitle(&it.text).to_string());
    whole.map(|it| IndexKeyword::Title(&it).to_string()).chain(parts).collect()
}

/// The keywords by which prefixes, typing errors, other forms and initial consonants find a word.
pub(in crate::search) fn word_keywords(run: &ScriptRun) -> Vec<String> {
    match run.script {
        Script::Spaced => vec![run.word()],
        Script::Hangul => {
            let word = run.word();
            let verb = dictionary_form(&word);
            let forms =
                [Some(&*word), without_particle(&word), verb.as_deref()].into_iter().flatten();
            forms
                .map(keystrokes)
                .chain([IndexKeyword::Initials(&initials(&word)).to_string()])
                .collect()
        }
        Script::Unspaced | Script::Emoji => Vec::new(),
    }
}

/// Orders hits of equal rank, by their storage keys. It is below 2^63, for engines without unsigned numbers.
pub fn hit_id(key: &[u8]) -> u64 {
    u64::from_be_bytes(*sha256(key).first_chunk().expect("a digest is longer")) >> 1
}
