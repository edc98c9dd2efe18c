//! Markup of texts: links, mentions (`@ann`) and hashtags. Posts and chat messages have the same.
//!
//! The web app has these rules in `node/web/src/posts/markup.ts`. Both are tested with `markup/cases.txt`.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use base::accounts::api::HandleName;
use base::text::text;
use entity::{Key, data};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

/// Most accounts that one post mentions. A text may name more; the first ones are notified.
pub const MENTIONS_MAX: usize = 50;

/// Most hashtags that one post has. A text may have more; the first ones count.
pub const TAGS_MAX: usize = 30;

/// Handles that a text mentions: each once, in their order, at most [`MENTIONS_MAX`].
pub fn mentions(text: &str) -> Vec<HandleName> {
    first(marked(text, &['@'], handle), MENTIONS_MAX)
}

/// The hashtags of a text: each once, in their order, at most [`TAGS_MAX`].
pub fn tags(text: &str) -> Vec<TagName> {
    first(marked(text, &['#', '＃'], tag), TAGS_MAX)
}

/// Parses a name from the texts before and after its sign. Returns its length in bytes too.
pub type MarkupNameParser<T> = fn(&str, &str) -> Option<(usize, T)>;

/// The names behind some signs with their byte ranges, unless the sign is within a link, a word, a path or a query.
pub fn marked<T>(text: &str, signs: &[char], read: MarkupNameParser<T>) -> Vec<(Range<usize>, T)> {
    let mut found = Vec::new();
    let mut from = 0;
    for link in links(text).into_iter().chain(std::iter::once(text.len()..text.len())) {
        let part = &text[from..link.start];
        for (at, sign) in part.match_indices(signs) {
            let (before, behind) = (&part[..at], &part[at + sign.len()..]);
            let is_within = before.ends_with(|it| is_latin(it) || "@#/&=".contains(it));
            if !is_within && let Some((bytes, name)) = read(before, behind) {
                found.push((from + at..from + at + sign.len() + bytes, name));
            }
        }
        from = link.end;
    }
    found
}

/// A mail address is no handle, nor is an account of another server, such as `@ann@example.org`.
pub fn handle(before: &str, behind: &str) -> Option<(usize, HandleName)> {
    let name = run(behind, |it| it.is_ascii_alphanumeric() || it == '_');
    let rest = &behind[name.len()..];
    let is_domain = matches!(rest.as_bytes(), [b'.', next, ..] if next.is_ascii_alphabetic());
    let is_mail = is_domain && before.ends_with(char::is_alphabetic);
    if is_mail || rest.starts_with(|it| it == '@' || is_latin(it)) {
        return None;
    }
    Some((name.len(), name.parse().ok()?))
}

/// Reads the name of a hashtag.
pub fn tag(_before: &str, behind: &str) -> Option<(usize, TagName)> {
    let name = run(behind, is_of_tag);
    Some((name.len(), name.parse().ok()?))
}

/// Whether a character is part of a word in Latin script. Words in other scripts may touch a handle or a sign.
fn is_latin(it: char) -> bool {
    let is_accented = matches!(it, 'À'..='\u{24F}' | '\u{300}'..='\u{36F}') && !"×÷".contains(it);
    it.is_ascii_alphanumeric() || it == '_' || is_accented
}

fn first<T: PartialEq>(all: Vec<(Range<usize>, T)>, count: usize) -> Vec<T> {
    let mut found = Vec::new();
    for (_, it) in all {
        if found.len() < count && !found.contains(&it) {
            found.push(it);
        }
    }
    found
}

/// Longest tag, in characters. Its bytes are the key of an entity.
pub const TAG_CHARS_MAX: usize = 60;

/// Names a hashtag, without the `#`: 1 to 60 letters, digits and `_` of any script, one of them a letter. Capital
/// letters become small ones, and characters that differ only in their form (`ｃ`, `c`) one.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("minLength" = 1, "maxLength" = TAG_CHARS_MAX, "examples" = ["roost"]))]
pub struct TagName(String);

/// The text is no tag.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoTag;

impl fmt::Display for NoTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a tag: 1 to {TAG_CHARS_MAX} letters, digits and _, without #")
    }
}

impl std::error::Error for NoTag {}

impl FromStr for TagName {
    type Err = NoTag;

    fn from_str(text: &str) -> Result<Self, NoTag> {
        // Stops one character past the limit: a longer tag is refused anyway.
        let text: String = text.nfkc().take(TAG_CHARS_MAX + 1).collect();
        let name: String = text.to_lowercase().nfkc().collect();
        let is_valid = name.chars().count() <= TAG_CHARS_MAX
            && name.chars().all(is_of_tag)
            && name.chars().any(char::is_alphabetic);
        is_valid.then_some(Self(name)).ok_or(NoTag)
    }
}

impl fmt::Display for TagName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(TagName);

impl Key for TagName {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        let text = String::decode(from)?;
        text.parse().ok().filter(|it: &Self| it.0 == text)
    }
}

/// Whether a character may be in a tag: letters with their marks, digits, `_`, and what joins letters or keeps them
/// apart in Persian and in scripts of India.
fn is_of_tag(it: char) -> bool {
    it.is_alphanumeric() || is_combining_mark(it) || matches!(it, '_' | '\u{200C}' | '\u{200D}')
}

const OPENING: &str = "([{（［「『【〈《";
const CLOSING: &str = ")]}）］」』】〉》";

/// Characters that end a path, besides white space and controls: quotes, the punctuation of Chinese and Japanese,
/// which no space follows, zero-width spaces, and direction marks.
const STOPS: &str = "<>\"`“”«»…。、，！？：；\u{200B}\u{FEFF}\u{61C}\u{200E}\u{200F}\
    \u{202A}\u{202B}\u{202C}\u{202D}\u{202E}\u{2066}\u{2067}\u{2068}\u{2069}";

/// Common Korean particles and forms of the copula. They follow a word without a space.
const PARTICLES: &str = "이 가 은 는 을 를 의 에 와 과 도 만 로 으로 에서 에게 부터 까지 처럼 보다 랑 이랑 나 이나 \
    라고 이라고 라는 이라는 요 예요 이에요 입니다 이다 인데";

/// Byte ranges of the links of a text, in their order. A link starts with `http://`, `https://` or `www.`.
pub fn links(text: &str) -> Vec<Range<usize>> {
    let mut links: Vec<Range<usize>> = Vec::new();
    for (start, _) in text.match_indices(['h', 'H', 'w', 'W']) {
        if links.last().is_some_and(|it| start < it.end) {
            continue;
        }
        let Some(host) = host_start(text, start) else { continue };
        let rest = link_behind(&text[host..]);
        if !rest.is_empty() {
            links.push(start..host + rest.len());
        }
    }
    links
}

/// The end of the prefix of a link, if there is one at `start`.
fn host_start(text: &str, start: usize) -> Option<usize> {
    let behind = |prefix: &str| {
        let end = start + prefix.len();
        text.get(start..end)?.eq_ignore_ascii_case(prefix).then_some(end)
    };
    let is_within =
        text[..start].ends_with(|it: char| it.is_ascii_alphanumeric() || "_.@/#-".contains(it));
    behind("https://")
        .or_else(|| behind("http://"))
        .or_else(|| behind("www.").filter(|_| !is_within))
}

/// Host and path at the start of a text; empty if there is no host.
fn link_behind(text: &str) -> &str {
    let Some(host_bytes) = host_bytes(text) else { return "" };
    let is_of_path = |it: char| !it.is_whitespace() && !it.is_control() && !STOPS.contains(it);
    let rest = &text[host_bytes..];
    let path = if rest.starts_with(['/', '?', '#']) { balanced(run(rest, is_of_path)) } else { "" };
    let link = trimmed(&text[..host_bytes + path.len()]);

    // In Korean and Japanese the sentence continues without a space: `/docs에서`. But a path may be in these scripts too:
    // `/wiki/까치`, `/LG전자`, `/3월`. The character before the word decides.
    let stem = link.trim_end_matches(is_cjk);
    let is_sentence = stem.ends_with(|it: char| {
        it.is_ascii_lowercase()
            || ",!'".contains(it)
            || CLOSING.contains(it)
            || (it.is_ascii_alphanumeric() && path.is_empty())
            || ((it.is_ascii_alphanumeric() || it == '/') && are_particles(&link[stem.len()..]))
    });
    if is_sentence { trimmed(stem) } else { link }
}

/// Length of the host at the start of a text, with user name and port.
fn host_bytes(text: &str) -> Option<usize> {
    let start = if let Some(rest) = text.strip_prefix('[') {
        let address = run(rest, |it| it.is_ascii_hexdigit() || ":.".contains(it));
        let is_ipv6 = !address.is_empty() && rest[address.len()..].starts_with(']');
        is_ipv6.then_some(address.len() + "[]".len())?
    } else {
        text.starts_with(char::is_alphanumeric).then_some(0)?
    };
    Some(start + run(&text[start..], |it| is_of_tag(it) || ".:@%-".contains(it)).len())
}

/// A path up to the first bracket without a partner: that one belongs to the sentence.
fn balanced(path: &str) -> &str {
    let mut open = Vec::new();
    let mut end = path.len();
    for (at, character) in path.char_indices() {
        if let Some(kind) = OPENING.chars().position(|it| it == character) {
            open.push((at, kind));
        } else if let Some(kind) = CLOSING.chars().position(|it| it == character)
            && open.pop_if(|it| it.1 == kind).is_none()
        {
            end = at;
            break;
        }
    }
    &path[..open.first().map_or(end, |it| it.0)]
}

/// A link without the punctuation and emoji behind it.
fn trimmed(link: &str) -> &str {
    link.trim_end_matches(|it: char| {
        let is_of_emoji = matches!(it, '\u{FE0F}' | '\u{20E3}' | '\u{200C}' | '\u{200D}');
        is_of_emoji || !(is_of_tag(it) || "/=#&%+@$-".contains(it) || CLOSING.contains(it))
    })
}

/// Kana, Hangul and the common Han characters.
fn is_cjk(it: char) -> bool {
    matches!(it, '\u{3041}'..='\u{30FF}' | '\u{3131}'..='\u{318E}' | '\u{4E00}'..='\u{9FFF}' | '가'..='힣')
}

/// Whether a word is one particle, or two.
fn are_particles(word: &str) -> bool {
    let mut rests = PARTICLES.split(' ').filter_map(|it| word.strip_prefix(it));
    rests.any(|rest| rest.is_empty() || PARTICLES.split(' ').any(|it| it == rest))
}

/// The longest start of a text whose characters all pass a test.
fn run(text: &str, passes: impl Fn(char) -> bool) -> &str {
    &text[..text.find(|it| !passes(it)).unwrap_or(text.len())]
}
