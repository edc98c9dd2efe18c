//! Syntax of names and hosts, and the error of a field that breaks it.

pub(crate) use base::api_keys::api::{NAME, NAME_CHARS_MAX, is_name};
use base::api_keys::api::{SCOPES, are_scopes};
use ipnet::Ipv6Net;

/// Longest host, in characters. Source: RFC 1035, 2.3.4.
const HOST_CHARS_MAX: usize = 253;

/// A field with a wrong value.
pub(crate) struct InvalidField {
    pub(crate) field: String,
    pub(crate) expected: String,
}

pub(crate) type FieldCheckResult = Result<(), InvalidField>;

/// Makes [`InvalidField`] the variant of that name of an error.
macro_rules! from_invalid {
    ($error:ty) => {
        impl From<$crate::syntax::InvalidField> for $error {
            fn from(it: $crate::syntax::InvalidField) -> Self {
                Self::Invalid { field: it.field, expected: it.expected }
            }
        }
    };
}
pub(crate) use from_invalid;

pub(crate) fn need(holds: bool, field: &str, expected: &str) -> FieldCheckResult {
    let invalid = || InvalidField { field: field.to_owned(), expected: expected.to_owned() };
    holds.then_some(()).ok_or_else(invalid)
}

pub(crate) fn within(number: u32, least: u32, most: u32, field: &str) -> FieldCheckResult {
    need((least..=most).contains(&number), field, &format!("a number from {least} to {most}"))
}

pub(crate) fn check_scopes(scopes: &[String], field: &str) -> FieldCheckResult {
    need(are_scopes(scopes), field, SCOPES)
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
