//! Access control: a request is signed with an access key for queues, or with a token as both id and secret.

use base::accounts::api::UserId;
use entity::{Caller, Problem, Refusal};
use files::objects::api::{AccessKey, AccessKeyId, FindKey, StorageId, UnknownKeyError};
use gateway::Gateway;
use gateway::admission::Pass;
use runtime::calls::ask_recent;

use crate::errors::DENIED;

/// The `bucket` of the access keys that open queues. No bucket can have this name, so they open nothing else.
const QUEUES_BUCKET: &str = ".queues";

/// Calls that change nothing begin so.
const READS: [&str; 2] = ["Get", "List"];

/// An access key that opens the queues of an account.
pub(crate) struct QueueKey {
    pub(crate) owner: Caller,
    pub(crate) secret: String,
}

impl QueueKey {
    /// Finds an access key or a key of the keyring that may make a call. None if the text is the id of neither kind.
    pub(crate) async fn find(
        gateway: &Gateway,
        id: &str,
        target: &str,
    ) -> Result<Option<Self>, Problem> {
        let Some((owner, key)) = access_key(gateway, id).await? else { return Ok(None) };
        if key.bucket.as_deref() != Some(QUEUES_BUCKET) {
            let detail = format!("Queues need an access key whose bucket is `{QUEUES_BUCKET}`.");
            return Err(DENIED.because(detail));
        }
        let call = target.strip_prefix("AmazonSQS.").unwrap_or(target);
        if key.is_read_only && !READS.iter().any(|it| call.starts_with(it)) {
            return Err(DENIED.because("This access key can only read."));
        }
        Ok(Some(Self { owner: Caller::Account(owner.0), secret: key.secret }))
    }
}

/// Refuses credentials that have ended while a long poll waited.
pub(crate) async fn verify_anew(gateway: &Gateway, id: &str, pass: &Pass) -> Result<(), Problem> {
    match access_key(gateway, id).await? {
        Some(_) => gateway.authenticator.verify_key_owner(pass.caller(), pass.trace()).await,
        None => gateway.authenticator.identify(id, pass.trace()).await.map(drop),
    }
}

async fn access_key(gateway: &Gateway, id: &str) -> Result<Option<(UserId, AccessKey)>, Problem> {
    if let Ok(AccessKeyId { owner, number }) = id.parse() {
        let found = ask_recent(&gateway.client, [(StorageId(owner), FindKey { number })]).await;
        let key = found.map_err(|it| it.problem())?.remove(0).map_err(|it| it.problem())?;
        return Ok(Some((owner, key)));
    }
    let Ok(id) = id.parse() else { return Ok(None) };
    let (key, secret) = gateway.keys().find_signing(id).await?;
    let scope = key.scopes.iter().find_map(|it| AccessKey::of_scope(it));
    let (owner, rights) = scope.ok_or_else(|| UnknownKeyError::Unknown.problem())?;
    Ok(Some((owner, AccessKey { secret, ..rights })))
}
