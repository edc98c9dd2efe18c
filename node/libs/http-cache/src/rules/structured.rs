//! Dictionaries of structured fields (RFC 9651), as `CDN-Cache-Control` has them: a malformed one counts as absent.

/// What a member of a dictionary is, as far as caches ask.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Member {
    /// A key without a value.
    True,
    /// An integer.
    Integer(i64),
    /// Any other well-formed value. No directive has one.
    Other,
}

/// Most digits of an integer.
const DIGITS_MAX: usize = 15;

/// Reads a dictionary; of two members with one key the later one counts. None if it is malformed.
pub fn dictionary(text: &str) -> Option<Vec<(String, Member)>> {
    let mut found: Vec<(String, Member)> = Vec::new();
    let mut rest = text.trim_matches(' ');
    while !rest.is_empty() {
        let name = key(&mut rest)?;
        let member = if eat(&mut rest, '=') { value(&mut rest)? } else { Member::True };
        parameters(&mut rest)?;
        found.retain(|it| it.0 != name);
        found.push((name, member));
        rest = rest.trim_start_matches([' ', '\t']);
        if rest.is_empty() {
            break;
        }
        if !eat(&mut rest, ',') {
            return None;
        }
        rest = rest.trim_start_matches([' ', '\t']);
        if rest.is_empty() {
            return None;
        }
    }
    Some(found)
}

fn eat(rest: &mut &str, expected: char) -> bool {
    let Some(after) = rest.strip_prefix(expected) else { return false };
    *rest = after;
    true
}

/// Takes the longest beginning whose characters are permitted.
fn take<'a>(rest: &mut &'a str, is_permitted: impl Fn(char) -> bool) -> &'a str {
    let end = rest.find(|it| !is_permitted(it)).unwrap_or(rest.len());
    let (taken, after) = rest.split_at(end);
    *rest = after;
    taken
}

fn key(rest: &mut &str) -> Option<String> {
    rest.starts_with(|it: char| it.is_ascii_lowercase() || it == '*').then_some(())?;
    let is_key = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || "_-.*".contains(it);
    Some(take(rest, is_key).to_owned())
}

fn parameters(rest: &mut &str) -> Option<()> {
    while eat(rest, ';') {
        *rest = rest.trim_start_matches(' ');
        key(rest)?;
        if eat(rest, '=') {
            value(rest)?;
        }
    }
    Some(())
}

fn value(rest: &mut &str) -> Option<Member> {
    let first = rest.chars().next()?;
    match first {
        '-' | '0'..='9' => number(rest),
        '"' => {
            *rest = &rest[1..];
            string(rest)
        }
        '?' => {
            let is_true = rest.starts_with("?1");
            *rest = rest.strip_prefix("?1").or_else(|| rest.strip_prefix("?0"))?;
            Some(if is_true { Member::True } else { Member::Other })
        }
        '*' | 'a'..='z' | 'A'..='Z' => {
            take(rest, |it| it.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~:/".contains(it));
            Some(Member::Other)
        }
        _ => None,
    }
}

fn number(rest: &mut &str) -> Option<Member> {
    let is_negative = eat(rest, '-');
    let digits = take(rest, |it| it.is_ascii_digit());
    if digits.is_empty() || digits.len() > DIGITS_MAX {
        return None;
    }
    if eat(rest, '.') {
        let fraction = take(rest, |it| it.is_ascii_digit());
        return (1..=3).contains(&fraction.len()).then_some(Member::Other);
    }
    let number: i64 = digits.parse().ok()?;
    Some(Member::Integer(if is_negative { -number } else { number }))
}

fn string(rest: &mut &str) -> Option<Member> {
    let mut characters = rest.char_indices();
    while let Some((at, it)) = characters.next() {
        match it {
            '"' => {
                *rest = &rest[at + 1..];
                return Some(Member::Other);
            }
            '\\' => {
                characters.next().filter(|(_, it)| "\"\\".contains(*it))?;
            }
            ' '..='~' => {}
            _ => return None,
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dictionaries_are_read_or_malformed() {
        let max_age = |it| ("max-age".to_owned(), Member::Integer(it));
        let other = |it: &str| (it.to_owned(), Member::Other);
        let cases = [
            ("", Some(vec![])),
            ("max-age=60", Some(vec![max_age(60)])),
            ("max-age=1, max-age=2", Some(vec![max_age(2)])),
            ("a=b;c=\"d,\\\"\" ,\tmax-age=-1", Some(vec![other("a"), max_age(-1)])),
            ("no-store;x", Some(vec![("no-store".to_owned(), Member::True)])),
            ("a=1.5, b=\"60\", c=?0", Some(vec![other("a"), other("b"), other("c")])),
            ("max-age=10000, &&&&&", None),
            ("max-age =60", None),
            ("max-age= 60", None),
            ("Max-Age=60", None),
            ("max-age=60,", None),
            ("max-age=60 no-store", None),
            ("a=\"b", None),
        ];
        for (text, expected) in cases {
            assert_eq!(dictionary(text), expected, "{text}");
        }
    }
}
