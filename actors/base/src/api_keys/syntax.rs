//! Syntax of the names, scopes and secrets of keys.

use entity::Id;

use crate::api_keys::api::{API_KEY_PREFIX, API_SCOPE, ApiKey, CAPTURE_SCOPE, STORE_SECRET_PREFIX};

/// What follows the id in the secret of a scoped key. A node needs no other one to refuse such a secret.
pub(super) const SCOPED_SEPARATOR: char = '_';

/// What follows the id in the secret of a client key.
pub(super) const CLIENT_SEPARATOR: char = '-';

/// Longest name, in characters.
pub const NAME_CHARS_MAX: usize = 63;

/// Most scopes of a key or a route.
const SCOPES_MAX: usize = 50;

/// Longest scope, in characters. Some issuers use URLs.
const SCOPE_CHARS_MAX: usize = 100;

/// The syntax that [`is_name`] accepts.
pub const NAME: &str = "1 to 63 characters of a-z, 0-9, _ and -";

/// The syntax that [`are_scopes`] accepts.
pub const SCOPES: &str = "at most 50 words of up to 100 characters of ASCII";

/// Whether a text can be a name.
pub fn is_name(text: &str) -> bool {
    let is_allowed = |it: u8| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-');
    (1..=NAME_CHARS_MAX).contains(&text.len()) && text.bytes().all(is_allowed)
}

/// Whether texts can be scopes. Source: RFC 6749, 3.3.
pub fn are_scopes(scopes: &[String]) -> bool {
    let is_scope = |it: &String| {
        (1..=SCOPE_CHARS_MAX).contains(&it.len())
            && it.bytes().all(|it| it.is_ascii_graphic() && !b"\"\\".contains(&it))
    };
    scopes.len() <= SCOPES_MAX && scopes.iter().all(is_scope)
}

/// The id in a secret that [`CreateKey`](crate::api_keys::api::CreateKey) has made. No other secret has one.
pub fn key_id(secret: &str) -> Option<Id> {
    let rest = secret.strip_prefix(API_KEY_PREFIX)?;
    rest.split_once([SCOPED_SEPARATOR, CLIENT_SEPARATOR])?.0.parse().ok()
}

/// Whether a secret has the form of those that nodes verify with their copy of the keyring.
pub fn is_copied(secret: &str) -> bool {
    key_id(secret).is_some() && !secret.contains(CLIENT_SEPARATOR)
}

/// Whether a token has the form of a key that may open routes of roost itself.
pub fn is_key(token: &str) -> bool {
    key_id(token).is_some() || token.starts_with(STORE_SECRET_PREFIX)
}

/// The secret of a request: the value of its header, or its bearer token if that is one.
pub fn find_api_key<'a>(header: Option<&'a str>, bearer: Option<&'a str>) -> Option<&'a str> {
    header.or(bearer.filter(|it| it.starts_with(API_KEY_PREFIX)))
}

impl ApiKey {
    /// Converts a plain API key to a scoped one. Its scopes are an application's own words, so `all` becomes `api:all`.
    #[must_use]
    pub fn into_scoped(self) -> Self {
        let mut scopes: Vec<_> = self.scopes.iter().map(|it| format!("{API_SCOPE}:{it}")).collect();
        if scopes.is_empty() {
            scopes.push(API_SCOPE.to_owned());
        }
        Self { scopes, ..self }
    }

    /// The application's own words among the scopes of a scoped key.
    pub fn api_scopes(&self) -> impl Iterator<Item = &str> {
        self.scopes.iter().filter_map(|it| it.strip_prefix(API_SCOPE)?.strip_prefix(':'))
    }

    /// Whether it has only scopes that an application hands to its clients.
    pub(super) fn is_for_clients(&self) -> bool {
        self.scopes.iter().all(|scope| match scope.split_once(':') {
            Some((system, _)) => [API_SCOPE, "stores"].contains(&system),
            None => [API_SCOPE, CAPTURE_SCOPE].contains(&scope.as_str()),
        })
    }

    /// Whether a scoped key has a scope, or all rights.
    pub fn has_scope(&self, scope: &str) -> bool {
        self.scopes.iter().any(|it| it == scope || it == entity::permission::ALL)
    }
}
