//! Syntax of names and hosts, and the error of a field that breaks it.

use ipnet::Ipv6Net;

/// Longest name, in characters.
pub(crate) const NAME_CHARS_MAX: usize = 63;

/// Longest host, in characters. Source: RFC 1035, 2.3.4.
const HOST_CHARS_MAX: usize = 253;

/// Most scopes of a key or a route.
const SCOPES_MAX: usize = 50;

/// Longest scope, in characters. Some issuers use URLs.
const SCOPE_CHARS_MAX: usize = 100;

pub(crate) const NAME: &str = "1 to 63 characters of a-z, 0-9, _ and -";

/// A field with a wrong value.
pub(crate) struct Invalid {
    pub(crate) field: String,
    pub(crate) expected: String,
}

pub(crate) type Checked = Result<(), Invalid>;

/// Makes [`Invalid`] the variant of that name of an error.
macro_rules! from_invalid {
    ($error:ty) => {
        impl From<$crate::syntax::Invalid> for $error {
            fn from(it: $crate::syntax::Invalid) -> Self {
                Self::Invalid { field: it.field, expected: it.expected }
            }
        }
    };
}
pub(crate) use from_invalid;

pub(crate) fn need(holds: bool, field: &str, expected: &str) -> Checked {
    let invalid = || Invalid { field: field.to_owned(), expected: expected.to_owned() };
    holds.then_some(()).ok_or_else(invalid)
}

pub(crate) fn within(number: u32, least: u32, most: u32, field: &str) -> Checked {
    need((least..=most).contains(&number), field, &format!("a number from {least} to {most}"))
}

/// Source: RFC 6749, 3.3.
pub(crate) fn check_scopes(scopes: &[String], field: &str) -> Checked {
    let is_scope = |it: &String| {
        (1..=SCOPE_CHARS_MAX).contains(&it.len())
            && it.bytes().all(|it| it.is_ascii_graphic() && !b"\"\\".contains(&it))
    };
    let expected =
        format!("at most {SCOPES_MAX} words of up to {SCOPE_CHARS_MAX} characters of ASCII");
    need(scopes.len() <= SCOPES_MAX && scopes.iter().all(is_scope), field, &expected)
}

pub(crate) fn is_name(text: &str) -> bool {
    let is_allowed = |it: u8| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-');
    (1..=NAME_CHARS_MAX).contains(&text.len()) && text.bytes().all(is_allowed)
}

pub(crate) fn is_host(text: &str) -> bool {
    match text.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
        Some(address) => {
            format!("{address}/128").parse::<Ipv6Net>().is_ok() && text == text.to_lowercase()
        }
        None => text.len() <= HOST_CHARS_MAX && text.split('.').all(is_name),
    }
}

/// A default of a field.
pub(crate) fn number<const N: u32>() -> u32 {
    N
}
