//! Access control: a request is signed with an access key for queues, or with a token as both id and secret.

use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use base::accounts::api::UserId;
use blobs::ObjectClient;
use entity::digest::{hex, same, sha256};
use entity::{Caller, Problem, Refusal, Time};
use files::objects::api::{AccessKey, AccessKeyId, FindKey, StorageId, UnknownKeyError};
use gateway::Gateway;
use gateway::admission::Pass;
use gateway::keys::ScopeForm;
use ring::hmac::{HMAC_SHA256, Key, sign};

use crate::errors::{DENIED, EXPIRED, INCOMPLETE_SIGNATURE, UNSIGNED, WRONG_SIGNATURE};

/// The `bucket` of the access keys that open queues. No bucket can have this name, so they open nothing else.
const QUEUES_BUCKET: &str = ".queues";

/// The scopes of the keyring that denote such a key.
pub(crate) const FORM: ScopeForm = ScopeForm {
    name: "objects:ACCOUNT_ID/.queues[:read]",
    fits: |scope| AccessKey::of_scope(scope).is_some_and(|it| opens_queues(&it.1)),
    signs: true,
};

/// Name prefixes of the read-only calls.
const READS: [&str; 2] = ["Get", "List"];

/// Finds the keys that sign requests.
pub(crate) struct SigningKeys {
    pub(crate) gateway: Arc<Gateway>,
    /// None in an application without object storage, whose accounts have no access keys.
    pub(crate) objects: Option<ObjectClient>,
}

impl SigningKeys {
    /// Finds the account and the secret of a key that may make a call. None if the text is the id of no kind of key.
    pub(crate) async fn find(
        &self,
        id: &str,
        target: &str,
    ) -> Result<Option<(Caller, String)>, Problem> {
        let Some((owner, key)) = self.access_key(id).await? else { return Ok(None) };
        if !opens_queues(&key) {
            let detail = format!("Queues need an access key whose bucket is `{QUEUES_BUCKET}`.");
            return Err(DENIED.because(detail));
        }
        let call = target.strip_prefix("AmazonSQS.").unwrap_or(target);
        if key.is_read_only && !READS.iter().any(|it| call.starts_with(it)) {
            return Err(DENIED.because("This access key can only read."));
        }
        Ok(Some((Caller::Account(owner.0), key.secret)))
    }

    /// Refuses credentials that have ended while a long poll waited.
    pub(crate) async fn verify_anew(&self, id: &str, pass: &Pass) -> Result<(), Problem> {
        let authenticator = &self.gateway.authenticator;
        match self.access_key(id).await? {
            Some(_) => authenticator.verify_key_owner(pass.caller(), pass.trace()).await,
            None => authenticator.identify(id, pass.trace()).await.map(drop),
        }
    }

    async fn access_key(&self, id: &str) -> Result<Option<(UserId, AccessKey)>, Problem> {
        if let (Ok(AccessKeyId { owner, number }), Some(objects)) = (id.parse(), &self.objects) {
            let key = objects.ask_recent(StorageId(owner), FindKey { number }).await?;
            return Ok(Some((owner, key)));
        }
        let Ok(id) = id.parse() else { return Ok(None) };
        let (key, secret) = self.gateway.keys().find_signing(id).await?;
        let scope = key.scopes.iter().find_map(|it| AccessKey::of_scope(it));
        let (owner, rights) = scope.ok_or_else(|| UnknownKeyError::Unknown.problem())?;
        Ok(Some((owner, AccessKey { secret, ..rights })))
    }
}

fn opens_queues(key: &AccessKey) -> bool {
    key.bucket.as_deref() == Some(QUEUES_BUCKET)
}

// Request signatures: Signature Version 4 of AWS.

/// Tolerated skew of a client's clock. Source: the common errors of SQS.
const SKEW_MAX: Duration = Duration::from_mins(15);

const ALGORITHM: &str = "AWS4-HMAC-SHA256";

/// The suffix of a credential scope.
const SCOPE_END: &str = "sqs/aws4_request";

/// Headers that every signature has to cover: without them one request could be sent as another.
const SIGNED_MIN: [&str; 2] = ["host", "x-amz-target"];

/// Finds the value of a header by its name in lower case.
pub(crate) type HeaderLookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The signature of a request.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct SqsSignature {
    /// The id of an access key, or a token.
    pub(crate) key_id: String,
    /// The region that the client believes to speak with.
    pub(crate) region: String,
    /// Names of the signed headers, in order, with `;` between them.
    signed: String,
    digits: String,
    /// Date, region and service.
    scope: String,
    /// When it was made, such as `20260131T120000Z`.
    at: String,
}

impl SqsSignature {
    /// Parses the signature of a request. Fails if it is missing or of another scheme.
    pub(crate) fn read(headers: HeaderLookup<'_>) -> Result<Self, Problem> {
        let text = headers("authorization")
            .ok_or_else(|| UNSIGNED.because("Sign the request with an access key."))?;
        let at = headers("x-amz-date");
        let signature = at.and_then(|at| Self::parse(&text, at));
        let signature = signature.filter(|it| {
            let signed: Vec<&str> = it.signed.split(';').collect();
            SIGNED_MIN.iter().all(|name| signed.contains(name))
        });
        signature.ok_or_else(|| {
            INCOMPLETE_SIGNATURE.because(format!(
                "Expected the header X-Amz-Date, and {ALGORITHM} with Credential=KEY_ID/DATE/REGION/{SCOPE_END}, \
                 SignedHeaders with {}, and Signature.",
                SIGNED_MIN.join(" and ")
            ))
        })
    }

    fn parse(text: &str, at: String) -> Option<Self> {
        let fields = text.strip_prefix(ALGORITHM)?.split(',').map(str::trim);
        let fields: Vec<(&str, &str)> = fields.filter_map(|it| it.split_once('=')).collect();
        let field = |name| fields.iter().find(|it| it.0 == name).map(|it| it.1);
        let (key_id, scope) = field("Credential")?.split_once('/')?;
        let (date, rest) = scope.split_once('/')?;
        let region = rest.strip_suffix(SCOPE_END)?.strip_suffix('/')?;
        (at.get(..8) == Some(date)).then_some(())?;
        Some(Self {
            key_id: key_id.to_owned(),
            region: region.to_owned(),
            signed: field("SignedHeaders")?.to_owned(),
            digits: field("Signature")?.to_owned(),
            scope: scope.to_owned(),
            at,
        })
    }

    /// Checks that the request was signed with a secret, and recently.
    pub(crate) fn check(
        &self,
        secret: &str,
        path: &str,
        headers: HeaderLookup<'_>,
        body: &[u8],
        now: Time,
    ) -> Result<(), Problem> {
        let at = moment(&self.at).filter(|at| now.since(*at).max(at.since(now)) <= SKEW_MAX);
        if at.is_none() {
            let detail = format!("Signed at {}, but it is {now}: set the clock.", self.at);
            return Err(EXPIRED.because(detail));
        }
        let expected = self.expected(secret, path, headers, body);
        // Compare digests, so that timing reveals nothing about the signature.
        if same(&sha256(expected.as_bytes()), &sha256(self.digits.as_bytes())) {
            return Ok(());
        }
        Err(WRONG_SIGNATURE
            .because("The signature is not that of the request: check the secret access key."))
    }

    fn expected(&self, secret: &str, path: &str, headers: HeaderLookup<'_>, body: &[u8]) -> String {
        let mut request = format!("POST\n{path}\n\n");
        for name in self.signed.split(';') {
            let value = headers(name).unwrap_or_default();
            let value: Vec<&str> = value.split_ascii_whitespace().collect();
            writeln!(request, "{name}:{}", value.join(" ")).expect("a string takes any text");
        }
        let body = hex(&sha256(body));
        write!(request, "\n{}\n{body}", self.signed).expect("a string takes any text");

        let request = hex(&sha256(request.as_bytes()));
        let text = format!("{ALGORITHM}\n{}\n{}\n{request}", self.at, self.scope);
        let secret = format!("AWS4{secret}").into_bytes();
        let key = self.scope.split('/').fold(secret, |key, part| mac(&key, part));
        hex(&mac(&key, &text))
    }
}

fn mac(key: &[u8], text: &str) -> Vec<u8> {
    sign(&Key::new(HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec()
}

/// The moment of a text such as `20260131T120000Z`.
fn moment(text: &str) -> Option<Time> {
    let part = |from: usize, to: usize| text.get(from..to);
    let (year, month, day) = (part(0, 4)?, part(4, 6)?, part(6, 8)?);
    let (hour, minute, second) = (part(9, 11)?, part(11, 13)?, part(13, 15)?);
    let time = format!("{year}-{month}-{day}T{hour}:{minute}:{second}.000000Z");
    (text.len() == 16).then(|| time.parse().ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    const BODY: &[u8] = br#"{"QueueName": "a"}"#;

    fn headers(name: &str) -> Option<String> {
        let value = match name {
            "authorization" => AUTHORIZATION,
            "content-type" => "application/x-amz-json-1.0",
            "host" => "127.0.0.1:8080",
            "x-amz-date" => "20260131T120000Z",
            "x-amz-target" => "AmazonSQS.CreateQueue",
            _ => return None,
        };
        Some(value.to_owned())
    }

    /// Made by botocore with the keys `roost_a`, `roost_a`.
    const AUTHORIZATION: &str = "AWS4-HMAC-SHA256 Credential=roost_a/20260131/eu-west-1/sqs/aws4_request, \
        SignedHeaders=content-type;host;x-amz-date;x-amz-target, \
        Signature=bdd8d956372bc726253471cc89ab1723dde3d4178447e7cfb5d567ced27fd049";

    #[track_caller]
    fn check(now: &str, body: &[u8], expected: Option<&str>) {
        let signature = SqsSignature::read(&headers).unwrap();
        let checked = signature.check("roost_a", "/", &headers, body, now.parse().unwrap());
        assert_eq!(checked.err().map(|it| it.class.code), expected, "{now}");
    }

    #[test]
    fn signatures_are_checked() {
        let read = SqsSignature::read(&headers).unwrap();
        assert_eq!((&*read.key_id, &*read.region), ("roost_a", "eu-west-1"));
        check("2026-01-31T12:15:00.000000Z", BODY, None);
        check("2026-01-31T11:45:00.000000Z", BODY, None);
        check("2026-01-31T12:15:00.000001Z", BODY, Some("RequestExpired"));
        check("2026-01-31T11:44:59.999999Z", BODY, Some("RequestExpired"));
        check("2026-01-31T12:00:00.000000Z", b"{}", Some("SignatureDoesNotMatch"));
    }

    #[test]
    fn arbitrary_signatures_are_refused() {
        let now = "2026-01-31T12:00:00.000000Z".parse().unwrap();
        fuzz::target("sqs-signature").seeds([AUTHORIZATION]).run(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            let changed = |name: &str| match name {
                "authorization" => Some(text.clone().into_owned()),
                _ => headers(name),
            };
            let Ok(signature) = SqsSignature::read(&changed) else { return };
            assert!(signature.check("roost_a", "/", &changed, b"other", now).is_err(), "{text}");
        });
    }

    #[test]
    fn only_complete_signatures_are_read() {
        let cases = [
            ("", "IncompleteSignature"),
            ("Bearer roost_a", "IncompleteSignature"),
            (&*AUTHORIZATION.replace("x-amz-target", "x-amz-other"), "IncompleteSignature"),
            (&*AUTHORIZATION.replace("/sqs/", "/s3/"), "IncompleteSignature"),
            (&*AUTHORIZATION.replace("/20260131/", "/20260130/"), "IncompleteSignature"),
        ];
        for (text, expected) in cases {
            let changed = |name: &str| match name {
                "authorization" => Some(text.to_owned()),
                _ => headers(name),
            };
            let read = SqsSignature::read(&changed);
            assert_eq!(read.map_err(|it| it.class.code), Err(expected), "{text}");
        }
        let unsigned = SqsSignature::read(&|_| None);
        assert_eq!(unsigned.map_err(|it| it.class.code), Err("MissingAuthenticationToken"));
    }
}
