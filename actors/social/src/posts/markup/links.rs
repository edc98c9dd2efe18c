//! Link detection: where an address in a sentence starts and ends.

use std::ops::Range;

use crate::posts::markup::tag_name::is_of_tag;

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

    // In Korean and Japanese the sentence goes on without a space: `/docs에서`. But a path may be in these scripts too:
    // `/wiki/까치`, `/LG전자`, `/3월`. What stands before the word tells the two apart.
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
pub(super) fn run(text: &str, passes: impl Fn(char) -> bool) -> &str {
    &text[..text.find(|it| !passes(it)).unwrap_or(text.len())]
}
