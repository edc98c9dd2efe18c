//! Access control: a request is signed with an access key for queues, or with a token as both id and secret.

use std::sync::Arc;

use base::accounts::api::UserId;
use blobs::ObjectClient;
use entity::{Caller, Problem, Refusal};
use files::objects::api::{AccessKey, AccessKeyId, FindKey, StorageId, UnknownKeyError};
use gateway::Gateway;
use gateway::admission::Pass;
use gateway::keys::ScopeForm;

use crate::errors::DENIED;

/// The `bucket` of the access keys that open queues. No bucket can have this name, so they open nothing else.
const QUEUES_BUCKET: &str = ".queues";

/// The scopes of the keyring that stand for such a key.
pub(crate) const FORM: ScopeForm = ScopeForm {
    name: "objects:ACCOUNT_ID/.queues[:read]",
    fits: |scope| AccessKey::of_scope(scope).is_some_and(|it| opens_queues(&it.1)),
    signs: true,
};

/// Calls that change nothing begin so.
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
