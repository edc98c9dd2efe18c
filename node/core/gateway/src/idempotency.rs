//! `Idempotency-Key` header: derives command ids, so that a retried request has no second effect.

use std::net::IpAddr;

use axum::http::{HeaderMap, Method, Uri};
use base::limits::network::Network;
use base::outcome::PARTLY_DONE;
use boot::world::SECRET_BYTES;
use bytes::Bytes;
use cluster::request::{RequestId, UNCOUNTED_PREFIX};
use cluster::slots::{HashSlot, Shards};
use entity::call::StoredProblem;
use entity::digest::{DIGEST_BYTES, hex, sha256};
use entity::{Caller, EntityAddress, Id, Key, Kind, Problem, ProblemClass};

use crate::admission::Pass;
use crate::driver::OperationDriver;
use crate::problem::{IDEMPOTENCY_KEY_INVALID, ProblemEffect};

pub(crate) const HEADER: &str = "idempotency-key";

/// Longest key, in characters: the limit of other APIs with this header.
pub(crate) const KEY_CHARS_MAX: usize = 255;

/// A key of this length, such as a UUID, identifies its visitor. Strangers may well choose the same shorter one.
pub(crate) const UNIQUE_KEY_CHARS_MIN: usize = 20;

/// Prefix of a stored refusal; no JSON starts with it. Status, code and detail follow, separated by spaces.
const REFUSAL: char = '!';

/// An `Idempotency-Key` as a client has sent it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SentKey {
    /// The key without quotes.
    plain: String,
    /// The original text, if it had quotes.
    quoted: Option<String>,
    /// Prefix that identifies the key's owner where the caller does not.
    owner: String,
}

/// The idempotency key of a request, with the data that a retry has to match.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct IdempotencyKey {
    /// The owner of the key: an account, or for other callers a digest of the key.
    pub scope: Id,
    /// The key as the caller sent it.
    pub text: String,
    /// The request's [`fingerprint()`], which does not cover headers.
    pub fingerprint: [u8; DIGEST_BYTES],
    /// The address of a caller without an account.
    pub visitor: Option<IpAddr>,
    /// Digest of the token of a caller with an account.
    pub token: Option<[u8; DIGEST_BYTES]>,
    /// Whether that token is invalid. The request can then only be a retry of the one that revoked it.
    pub has_token_ended: bool,
    /// Whether the request may run operations that only read beside the one that writes. Their answers are not stored.
    pub has_other_reads: bool,
}

impl IdempotencyKey {
    pub fn new(caller: &Caller, text: String, fingerprint: [u8; DIGEST_BYTES]) -> Self {
        let scope = scope(caller, &text);
        let (visitor, token, has_token_ended, has_other_reads) = Default::default();
        Self { scope, text, fingerprint, visitor, token, has_token_ended, has_other_reads }
    }

    /// The replacement for a visitor's short key. It matches only the same request from the same network.
    pub(crate) fn of_visitor(&self) -> Option<Self> {
        let address = self.visitor.filter(|_| self.text.len() < UNIQUE_KEY_CHARS_MIN)?;
        let (network, request) =
            (hex(&Network::of_client(address).bytes()), hex(&self.fingerprint));
        let text = format!("{network} {request} {}", self.text);
        Some(Self::new(&Caller::Anyone, text, self.fingerprint))
    }

    /// Scopes the key to the request's API key, whose holder must not get the replies to another.
    pub(crate) fn held_by(self, pass: &Pass) -> Self {
        let Some(holder) = pass.key() else { return self };
        let text = format!("{} {}", holder.id, self.text);
        Self { scope: scope(pass.caller(), &text), text, ..self }
    }

    /// The `n`th request id of a request that stores checkpoints, from 1. The first equals that of [`Self::command`].
    pub(crate) fn name(&self, n: usize, checkpoint: Option<Bytes>) -> RequestId {
        let prefix = if n == 1 { "" } else { UNCOUNTED_PREFIX };
        let (key, checkpoint) = (self.numbered(prefix, n), checkpoint.map(Box::new));
        RequestId::Outside { account: self.scope, key, fingerprint: self.fingerprint, checkpoint }
    }

    /// The request id of the `n`th command of a request without checkpoints, from 1.
    pub(crate) fn command(&self, n: usize) -> RequestId {
        RequestId::outside(self.scope, self.numbered("", n), self.fingerprint)
    }

    /// A request id holds a digest of the key, since key and number together could be too long.
    fn numbered(&self, prefix: &str, n: usize) -> String {
        format!("{prefix}{}#{n}", hex(&sha256(self.text.as_bytes())))
    }

    /// Whether an entity is at the home of this scope, where its keys are stored. The first command under a key has to
    /// go there, or reuse of the key by another request would go unnoticed.
    pub(crate) fn is_home_of(&self, entity: &EntityAddress) -> bool {
        entity.kind != Shards::TAG
            && HashSlot::of(&entity.key) == HashSlot::of(&self.scope.to_bytes())
    }

    /// The `n`th secret of a request without checkpoints, the same for a repeat: commands of the first attempt, which
    /// are not executed again, were given its digest. `seed` never leaves the cluster.
    pub(crate) fn secret(&self, seed: &[u8; SECRET_BYTES], n: u64) -> [u8; SECRET_BYTES] {
        let scope = self.scope.to_bytes();
        let parts = [&seed[..], &scope, &self.fingerprint, &n.to_be_bytes(), self.text.as_bytes()];
        sha256(&parts.concat())
    }
}

/// Whether a problem is final, so that it is stored and replayed to retries. The others are retryable.
pub(crate) fn is_final(class: ProblemClass) -> bool {
    let has_ended = ProblemEffect::of(class) == ProblemEffect::None || class == PARTLY_DONE;
    has_ended && class.status < 500 && class.status != 429
}

/// Encodes a refusal for storage.
pub(crate) fn write_refusal(Problem { class, detail }: &Problem) -> String {
    format!("{REFUSAL}{} {} {detail}", class.status, class.code)
}

/// Decodes a stored refusal. `None` if the text is a reply.
pub(crate) fn read_refusal(kept: &str) -> Option<Problem> {
    let (status, rest) = kept.strip_prefix(REFUSAL)?.split_once(' ')?;
    let (code, detail) = rest.split_once(' ')?;
    Some(
        StoredProblem { status: status.parse().ok()?, code: code.into(), detail: detail.into() }
            .into(),
    )
}

/// Parses the header, if present. Fails if the key is invalid or sent twice.
pub fn sent_key(headers: &HeaderMap) -> Result<Option<SentKey>, Problem> {
    let mut given = headers.get_all(HEADER).iter();
    let Some(first) = given.next() else { return Ok(None) };
    let text = first.to_str().ok().filter(|_| given.next().is_none()).unwrap_or_default();
    let plain = unquoted(text);
    let quoted = plain.is_some().then(|| text.to_owned());
    Ok(Some(SentKey {
        plain: checked_key(plain.as_deref().unwrap_or(text))?,
        quoted,
        owner: String::new(),
    }))
}

/// Unquotes a structured-field string (RFC 9651, 4.2.5), the form that the header's draft specifies. `None` for other
/// text, which is used as the key verbatim.
fn unquoted(text: &str) -> Option<String> {
    let mut rest = text.strip_prefix('"')?.strip_suffix('"')?.chars();
    let mut plain = String::new();
    while let Some(character) = rest.next() {
        plain.push(match character {
            '"' => return None,
            '\\' => rest.next().filter(|it| matches!(it, '"' | '\\'))?,
            _ => character,
        });
    }
    Some(plain).filter(|it| !it.is_empty())
}

impl SentKey {
    /// The key of a line of a bulk request.
    pub(crate) fn line(&self, number: u64) -> Result<Self, Problem> {
        let quoted = self.quoted.as_ref().map(|it| format!("{it}/{number}"));
        let plain = checked_key(&format!("{}/{number}", self.plain))?;
        Ok(Self { plain, quoted, owner: self.owner.clone() })
    }

    /// Scopes the key to an API key that the operation checks itself.
    pub(crate) fn under(self, api_key: &[u8]) -> Self {
        Self { owner: hex(&sha256(api_key)) + " ", ..self }
    }

    /// The key of a request. Older stored keys include their quotes: a request that was stored so keeps
    /// that key.
    ///
    /// # Errors
    ///
    /// When the shard of the key does not answer.
    pub async fn of(
        &self,
        driver: &OperationDriver,
        caller: &Caller,
        fingerprint: [u8; DIGEST_BYTES],
    ) -> Result<IdempotencyKey, Problem> {
        let key =
            |text: &str| IdempotencyKey::new(caller, [&self.owner, text].concat(), fingerprint);
        if let Some(before) = self.quoted.as_deref().map(key)
            && driver.knows(caller, &before).await?
        {
            return Ok(before);
        }
        Ok(key(&self.plain))
    }
}

/// Validates a key: it is not empty, not too long, and visible ASCII.
pub fn checked_key(text: &str) -> Result<String, Problem> {
    let is_short = (1..=KEY_CHARS_MAX).contains(&text.len());
    if is_short && text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(text.to_owned());
    }
    let detail =
        format!("Send one Idempotency-Key of 1 to {KEY_CHARS_MAX} visible ASCII characters.");
    Err(IDEMPOTENCY_KEY_INVALID.because(detail))
}

/// The owner of the key `text` when `caller` sends it.
fn scope(caller: &Caller, text: &str) -> Id {
    let own = |whose: &[u8]| {
        let digest = sha256(&[whose, text.as_bytes()].concat());
        Id(u128::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes")))
    };
    match caller {
        Caller::Account(account) => *account,
        // Each key has a scope of its own, and no shard is the home of all.
        Caller::Operator => own(b"operator "),
        Caller::Anyone | Caller::Entity(_) | Caller::Itself => own(b"anyone "),
    }
}

/// Digest of a request's method, path, query and body, but not its headers. It is the same under both API prefixes.
pub fn fingerprint(method: &Method, uri: &Uri, body: &[u8]) -> [u8; DIGEST_BYTES] {
    fingerprint_at(&crate::prefix::stable(uri.path()), method, uri, body)
}

/// As [`fingerprint`], with this path; a trailing slash is ignored. Parts are length-prefixed, so that different
/// requests never hash the same bytes.
pub(crate) fn fingerprint_at(
    path: &str,
    method: &Method,
    uri: &Uri,
    body: &[u8],
) -> [u8; DIGEST_BYTES] {
    let path = path.strip_suffix('/').unwrap_or(path);
    let parts = [method.as_str(), path, uri.query().unwrap_or_default()].map(str::as_bytes);
    let mut bytes = Vec::with_capacity(body.len() + 256);
    for part in parts.into_iter().chain([body]) {
        bytes.extend_from_slice(&(part.len() as u64).to_be_bytes());
        bytes.extend_from_slice(part);
    }
    sha256(&bytes)
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn keys_are_visible_ascii() {
        let longest = "k".repeat(KEY_CHARS_MAX);
        let too_long = "k".repeat(KEY_CHARS_MAX + 1);
        let cases = [
            ("a", true),
            ("~!\"#", true),
            (&*longest, true),
            (&*too_long, false),
            ("", false),
            ("a b", false),
            ("키", false),
        ];
        for (text, expected) in cases {
            let value = HeaderValue::from_bytes(text.as_bytes()).expect("a header may hold it");
            let headers = HeaderMap::from_iter([(HEADER.parse().expect("a name"), value)]);
            assert_eq!(sent_key(&headers).is_ok(), expected, "{text}");
        }
        assert_eq!(sent_key(&HeaderMap::new()), Ok(None));
    }

    #[test]
    fn quotes_are_no_part_of_a_key() {
        let cases = [
            (r#""a""#, Some("a")),
            (r#""a\"\\b""#, Some(r#"a"\b"#)),
            ("a", None),
            ("\"\"", None),
            ("\"", None),
            ("\"a", None),
            (r#""a"b""#, None),
            (r#""a\b""#, None),
            (r#""a\""#, None),
        ];
        for (text, expected) in cases {
            assert_eq!(unquoted(text).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn arbitrary_input_is_a_key_or_refused() {
        fuzz::target("idempotency-key").seeds(["a", "~!\"#", "a b", "키"]).run(|bytes| {
            let Ok(value) = HeaderValue::from_bytes(bytes) else { return };
            let headers = HeaderMap::from_iter([(HEADER.parse().expect("a name"), value)]);
            if let Ok(key) = sent_key(&headers) {
                let SentKey { plain, quoted, .. } = key.expect("there is a header");
                assert_eq!(quoted.as_ref().unwrap_or(&plain).as_bytes(), bytes);
                assert!((1..=KEY_CHARS_MAX).contains(&plain.len()));
            }
        });
    }

    #[test]
    fn two_keys_are_refused() {
        let mut headers = HeaderMap::new();
        headers.append(HEADER, HeaderValue::from_static("a"));
        headers.append(HEADER, HeaderValue::from_static("a"));
        assert!(sent_key(&headers).is_err());
    }

    #[test]
    fn names_of_commands_fit() {
        let text = "k".repeat(KEY_CHARS_MAX);
        let key = IdempotencyKey::new(&Caller::Operator, text, [0; DIGEST_BYTES]);
        let RequestId::Outside { key, .. } = key.name(2 * entity::operation::STEPS_MAX, None)
        else {
            unreachable!("an outside name was made")
        };
        assert!(key.len() <= cluster::limits::KEY_BYTES_MAX, "{key}");
    }

    #[test]
    fn fingerprints_tell_requests_apart() {
        let print = |method: Method, uri: &'static str, body: &str| {
            fingerprint(&method, &Uri::from_static(uri), body.as_bytes())
        };
        let all = [
            print(Method::POST, "/a", "b"),
            print(Method::PUT, "/a", "b"),
            print(Method::POST, "/ab", ""),
            print(Method::POST, "/a", ""),
            print(Method::POST, "/a?b", ""),
            print(Method::POST, "/a?b", "b"),
        ];
        for (i, one) in all.iter().enumerate() {
            assert!(all[i + 1..].iter().all(|other| one != other), "{i}");
        }
        assert_eq!(print(Method::POST, "/a/?b", "b"), all[5]);
        let stored = fingerprint_at("/v1/a", &Method::POST, &Uri::from_static("/v1/a"), b"");
        assert_eq!(print(Method::POST, "/v2/a", ""), stored);
    }
}
