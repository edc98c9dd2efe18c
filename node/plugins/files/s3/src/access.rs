//! Access control: whose request it is, by its access key, and what the key may do.

use std::sync::Arc;

use base::accounts::api::{Profile, UserId};
use blobs::ObjectClient;
use cluster::request::Trace;
use entity::route::Access;
use entity::{Caller, Problem, Refusal};
use files::objects::api::{
    AccessKey, AccessKeyId, BucketOption, FindKey, ReadOptions, StorageId, UnknownKeyError,
};
use gateway::Gateway;
use gateway::admission::{AdmissionRequest, Credentials, Pass};
use gateway::keys::ScopeForm;
use http::request::Parts;
use http::{HeaderMap, Uri};
use s3s::access::{S3Access, S3AccessContext};
use s3s::auth::{S3Auth, SecretKey};
use s3s::dto::{
    DeleteBucketPolicyInput, DeleteBucketPolicyOutput, GetBucketPolicyInput, GetBucketPolicyOutput,
    GetBucketPolicyStatusInput, GetBucketPolicyStatusOutput, GetObjectInput, PolicyStatus,
    PutBucketPolicyInput, PutBucketPolicyOutput,
};
use s3s::path::S3Path;
use s3s::{S3Error, S3Request, S3Result, s3_error};
use serde_json::{Map, Value};

use crate::errors::failed;
use crate::fields::judge_names;
use crate::second_pass::FirstPass;
use crate::text::read_query;

/// Serves operations with the object storage of the account that has signed them.
#[derive(Clone, Debug)]
pub(crate) struct S3Backend {
    pub(crate) objects: ObjectClient,
}

/// The scopes of the keyring that represent an access key.
pub(crate) const FORM: ScopeForm = ScopeForm {
    name: "objects:ACCOUNT_ID[/BUCKET][:read]",
    fits: |it| AccessKey::of_scope(it).is_some(),
    signs: true,
};

/// Finds keys, and decides what they open.
#[derive(Clone)]
pub(crate) struct S3Authorizer {
    objects: ObjectClient,
    gateway: Arc<Gateway>,
}

/// Marks a presigned URL or a form, which shows the id of its key to all who get it.
#[derive(Clone, Copy)]
pub(crate) struct PresignedMarker;

/// An authorized request. Only [`S3Authorizer`] makes it.
pub(crate) struct AuthorizedS3Request {
    owner: StorageId,
    /// Acts as the account.
    pub(crate) backend: S3Backend,
    gate: S3Authorizer,
    access_key: String,
    pass: Pass,
}

impl AuthorizedS3Request {
    /// Refuses a key that was deleted, or whose account was suspended, while the body of the request arrived.
    pub(crate) async fn verify_anew(&self) -> Result<(), Problem> {
        let (authenticator, trace) = (&self.gate.gateway.authenticator, self.pass.trace());
        if self.gate.find(&self.access_key).await?.is_none() {
            return authenticator.identify(&self.access_key, trace).await.map(drop);
        }
        authenticator.verify_key_owner(self.pass.caller(), trace).await
    }
}

/// Name prefixes of the read-only operations.
const READS: [&str; 3] = ["Get", "Head", "List"];

impl S3Authorizer {
    pub(crate) fn new(objects: ObjectClient, gateway: Arc<Gateway>) -> Self {
        Self { objects, gateway }
    }

    /// The account of a session's token, which can be used as an access key id, and as its secret.
    pub(crate) async fn account(&self, token: &str) -> S3Result<UserId> {
        match self.gateway.authenticator.identify(token, Trace::default()).await {
            Ok(Caller::Account(account)) => Ok(UserId(account)),
            // Clients repeat a request that could not be decided, and give up on a wrong key.
            Err(problem) if problem.class.status >= 500 => Err(failed(problem)),
            Ok(_) | Err(_) => Err(s3_error!(InvalidAccessKeyId)),
        }
    }

    /// Finds an access key or a key of the keyring, with its account. None if the text is the id of neither kind.
    pub(crate) async fn find(&self, id: &str) -> Result<Option<(UserId, AccessKey)>, Problem> {
        if let Ok(AccessKeyId { owner, number }) = id.parse() {
            return Ok(Some((
                owner,
                self.objects.ask_recent(StorageId(owner), FindKey { number }).await?,
            )));
        }
        let Ok(id) = id.parse() else { return Ok(None) };
        let unknown = || UnknownKeyError::Unknown.problem();
        let found = self.gateway.keys().find_signing(id).await;
        let (key, secret) =
            found.map_err(|it| if it.class.status == 401 { unknown() } else { it })?;
        let (owner, rights) =
            key.scopes.iter().find_map(|it| AccessKey::of_scope(it)).ok_or_else(unknown)?;
        Ok(Some((owner, AccessKey { secret, ..rights })))
    }

    /// Admits a request without a signature, if the policy of its bucket allows it and its owner is active.
    async fn check_anonymous(
        &self,
        owner: StorageId,
        query: &[(String, String)],
        cx: &mut S3AccessContext<'_>,
    ) -> S3Result<()> {
        let (method, uri) = (cx.method().clone(), cx.uri().clone());
        let entry = AdmissionRequest::of(&method, &uri, cx.extensions_mut(), Access::Anyone);
        let pass = self
            .gateway
            .enter(entry, Credentials::Public(&HeaderMap::new()))
            .await
            .map_err(failed)?;
        // The error does not reveal whether the account or bucket exists.
        let denied =
            || s3_error!(AccessDenied, "No bucket policy allows this without a signature.");
        let hidden = |it: Problem| if it.class.status >= 500 { failed(it) } else { denied() };
        let bucket = cx.s3_path().get_bucket_name().ok_or_else(denied)?.to_owned();
        let options = self.objects.ask_recent(owner, ReadOptions { bucket: bucket.clone() }).await;
        let policy =
            PublicReadPolicy::read(&options.map_err(hidden)?.policy.ok_or_else(denied)?, &bucket)?;
        if !policy.allows(cx.s3_op().name(), cx.s3_path(), query) {
            return Err(denied());
        }
        let profiles = pass.run(async |cx| cx.ask_many_recent([(owner.0, Profile {})]).await).await;
        if profiles.map_err(hidden)?.iter().any(Result::is_err) {
            return Err(denied());
        }
        let objects = self.objects.on_behalf(pass.caller(), pass.trace());
        cx.extensions_mut().insert(Arc::new(AuthorizedS3Request {
            owner,
            backend: S3Backend { objects },
            gate: self.clone(),
            // It only reads, so it is never verified again.
            access_key: String::new(),
            pass,
        }));
        Ok(())
    }
}

#[async_trait::async_trait]
impl S3Auth for S3Authorizer {
    async fn get_secret_key(&self, access_key: &str) -> S3Result<SecretKey> {
        if let Some((_, key)) = self.find(access_key).await.map_err(failed)? {
            return Ok(key.secret.into());
        }
        self.account(access_key).await?;
        Ok(access_key.into())
    }
}

#[async_trait::async_trait]
impl S3Access for S3Authorizer {
    async fn get_object(&self, request: &mut S3Request<GetObjectInput>) -> S3Result<()> {
        request.extensions.insert(ResponseOverrides::default().swap(&mut request.input));
        Ok(())
    }

    async fn check(&self, cx: &mut S3AccessContext<'_>) -> S3Result<()> {
        let query = read_query(cx.uri().query().unwrap_or_default())
            .ok_or_else(|| s3_error!(InvalidURI))?;
        if let Some(&AnonymousRequest(owner)) = cx.extensions_mut().get() {
            return self.check_anonymous(owner, &query, cx).await;
        }
        let verified = cx.extensions_mut().get().map(|it: &FirstPass| it.access_key().to_owned());
        let Some(access_key) = verified.or_else(|| Some(cx.credentials()?.access_key.clone()))
        else {
            return Err(s3_error!(AccessDenied, "Sign the request with an access key."));
        };
        judge_names(cx.s3_op().name(), cx.method(), &query, cx.headers())?;
        let credentials = if let Some((owner, key)) =
            self.find(&access_key).await.map_err(failed)?
        {
            check(&key, cx)?;
            if let Ok(id) = access_key.parse() {
                self.gateway.keys().note_use(id);
            }
            Credentials::Key(&access_key, Caller::Account(owner.0))
        } else if cx.extensions_mut().get::<PresignedMarker>().is_some() {
            return Err(s3_error!(
                AccessDenied,
                "A presigned URL or form would give this session token away. Sign it with an access key."
            ));
        } else {
            Credentials::Token(&access_key)
        };
        let (method, uri) = (cx.method().clone(), cx.uri().clone());
        let extensions = cx.extensions_mut();
        let entry = AdmissionRequest::of(&method, &uri, extensions, Access::Account);
        let pass = self.gateway.enter(entry, credentials).await.map_err(failed)?;
        let Caller::Account(owner) = *pass.caller() else {
            return Err(s3_error!(InvalidAccessKeyId));
        };
        let objects = self.objects.on_behalf(pass.caller(), pass.trace());
        let owner = StorageId(UserId(owner));
        let (backend, gate) = (S3Backend { objects }, self.clone());
        extensions.insert(Arc::new(AuthorizedS3Request { owner, backend, gate, access_key, pass }));
        Ok(())
    }
}

/// Refuses what a key may not do.
fn check(key: &AccessKey, cx: &S3AccessContext<'_>) -> S3Result<()> {
    let is_read = READS.iter().any(|it| cx.s3_op().name().starts_with(it));
    if key.is_read_only && !is_read {
        return Err(s3_error!(AccessDenied, "This access key can only read."));
    }
    let Some(allowed) = &key.bucket else { return Ok(()) };
    let bucket = match cx.s3_path() {
        S3Path::Root => None,
        S3Path::Bucket { bucket } | S3Path::Object { bucket, .. } => Some(&**bucket),
    };
    // A copy reads another place than it writes.
    let source =
        cx.headers().get("x-amz-copy-source").map(|it| String::from_utf8_lossy(it.as_bytes()));
    let source = source.as_deref().map(|it| it.trim_start_matches('/'));
    let is_inside = source.is_none_or(|it| it.split('/').next() == Some(allowed));
    if bucket == Some(allowed) && is_inside {
        return Ok(());
    }
    Err(s3_error!(AccessDenied, "This access key is for another bucket."))
}

/// The authorization of a request.
pub(crate) fn admitted<T>(request: &S3Request<T>) -> S3Result<&Arc<AuthorizedS3Request>> {
    request.extensions.get().ok_or_else(|| s3_error!(AccessDenied))
}

/// The storage that a request uses.
pub(crate) fn owner<T>(request: &S3Request<T>) -> S3Result<StorageId> {
    admitted(request).map(|it| it.owner)
}

/// The headers that a `GET` wants in place of the stored ones. They bypass `s3s`, which would refuse all but ASCII.
#[derive(Clone, Default)]
pub(crate) struct ResponseOverrides(pub(crate) [Option<String>; 5]);

impl ResponseOverrides {
    /// Swaps these headers with those of an input.
    pub(crate) fn swap(mut self, input: &mut GetObjectInput) -> Self {
        let fields = [
            &mut input.response_cache_control,
            &mut input.response_content_disposition,
            &mut input.response_content_encoding,
            &mut input.response_content_language,
            &mut input.response_content_type,
        ];
        self.0.iter_mut().zip(fields).for_each(|(own, field)| std::mem::swap(own, field));
        self
    }
}

// Public buckets: the bucket policies that allow anonymous reads, and their URLs.
//
// Bucket names belong to an account, so a request without a signature names it: `/public/ACCOUNT/BUCKET/KEY`.

/// Longest policy, in bytes. Source: S3.
const POLICY_BYTES_MAX: usize = 20 * 1024;

/// A request without a signature, to the storage of this account.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AnonymousRequest(pub(crate) StorageId);

impl AnonymousRequest {
    /// The account that a request names, and the rest of its address.
    pub(crate) fn of(head: &Parts) -> Option<(Self, Uri)> {
        let rest = head.uri.path_and_query()?.as_str().strip_prefix("/public/")?;
        let (owner, rest) = rest.split_at(rest.find('/')?);
        Some((Self(owner.parse().ok()?), rest.parse().ok()?))
    }
}

/// The anonymous access that a bucket allows.
#[derive(Debug, Default)]
pub struct PublicReadPolicy {
    /// Keys of the objects that may be read. A `*` at the end matches anything.
    keys: Vec<String>,
    may_list: bool,
    may_locate: bool,
}

impl PublicReadPolicy {
    /// Reads a policy. One that grants anything but anonymous reads is refused, and not applied in part.
    ///
    /// # Errors
    ///
    /// `NotImplemented`, `MalformedPolicy`
    pub fn read(text: &str, bucket: &str) -> S3Result<Self> {
        if text.len() > POLICY_BYTES_MAX {
            return Err(s3_error!(MalformedPolicy, "A policy has at most 20 KiB."));
        }
        let document: Value =
            serde_json::from_str(text).map_err(|it| s3_error!(MalformedPolicy, "{it}"))?;
        let mut policy = Self::default();
        for statement in list(object(&document, &["Id", "Statement", "Version"])?, "Statement")? {
            let statement =
                object(statement, &["Action", "Effect", "Principal", "Resource", "Sid"])?;
            let principals = match list(statement, "Principal")? {
                [named @ Value::Object(_)] => list(object(named, &["AWS"])?, "AWS")?,
                principals => principals,
            };
            if principals != ["*"] || list(statement, "Effect")? != ["Allow"] {
                return Err(unsupported("another effect or principal"));
            }
            for action in list(statement, "Action")? {
                policy.allow(action, list(statement, "Resource")?, bucket)?;
            }
        }
        Ok(policy)
    }

    fn allow(&mut self, action: &Value, resources: &[Value], bucket: &str) -> S3Result<()> {
        let (mut keys, mut has_bucket) = (Vec::new(), false);
        for resource in resources {
            let rest = resource
                .as_str()
                .and_then(|it| it.strip_prefix("arn:aws:s3:::")?.strip_prefix(bucket));
            match rest.map(|it| (it, it.strip_prefix('/'))) {
                Some(("", _)) => has_bucket = true,
                Some((_, Some(key))) => keys.push(key.to_owned()),
                _ => {
                    return Err(s3_error!(
                        MalformedPolicy,
                        "The resource {resource} is not in this bucket."
                    ));
                }
            }
        }
        if keys.iter().any(|it| it.trim_end_matches('*').contains(['*', '?']) || it.contains("${"))
        {
            return Err(unsupported("wildcards or variables within a key"));
        }
        match action.as_str().unwrap_or_default().to_ascii_lowercase().as_str() {
            "s3:getobject" if !keys.is_empty() => self.keys.extend(keys),
            "s3:listbucket" if has_bucket => self.may_list = true,
            "s3:getbucketlocation" if has_bucket => self.may_locate = true,
            "s3:getobject" | "s3:listbucket" | "s3:getbucketlocation" => {
                return Err(s3_error!(
                    MalformedPolicy,
                    "The action {action} applies to none of its resources."
                ));
            }
            _ => return Err(unsupported(&action.to_string())),
        }
        Ok(())
    }

    /// Whether it allows an operation. Earlier versions stay private, and only the owner chooses the headers of an object.
    pub(crate) fn allows(
        &self,
        operation: &str,
        path: &S3Path,
        query: &[(String, String)],
    ) -> bool {
        match (operation, path) {
            ("GetObject" | "HeadObject", S3Path::Object { key, .. }) => {
                let fits = |it: &String| match it.strip_suffix('*') {
                    Some(prefix) => key.starts_with(prefix.trim_end_matches('*')),
                    None => **key == *it,
                };
                let is_private = |name: &str| name == "versionId" || name.starts_with("response-");
                self.keys.iter().any(fits) && !query.iter().any(|it| is_private(&it.0))
            }
            ("HeadBucket" | "ListObjects" | "ListObjectsV2", _) => self.may_list,
            ("GetBucketLocation", _) => self.may_locate,
            _ => false,
        }
    }
}

fn unsupported(what: &str) -> S3Error {
    s3_error!(
        NotImplemented,
        "A policy can allow everybody s3:GetObject, s3:ListBucket and s3:GetBucketLocation. This one has {what}."
    )
}

/// An object that has no other elements than these.
fn object<'a>(value: &'a Value, names: &[&str]) -> S3Result<&'a Map<String, Value>> {
    let object =
        value.as_object().ok_or_else(|| s3_error!(MalformedPolicy, "An object is expected."))?;
    object
        .keys()
        .find(|it| !names.contains(&it.as_str()))
        .map_or(Ok(object), |it| Err(unsupported(it)))
}

/// An element that is one value, or a list of some.
fn list<'a>(object: &'a Map<String, Value>, name: &str) -> S3Result<&'a [Value]> {
    let values =
        object.get(name).map(|it| it.as_array().map_or(std::slice::from_ref(it), Vec::as_slice));
    values
        .filter(|it| !it.is_empty())
        .ok_or_else(|| s3_error!(MalformedPolicy, "{name} is missing."))
}

impl S3Backend {
    pub(crate) async fn put_bucket_policy(
        &self,
        request: S3Request<PutBucketPolicyInput>,
    ) -> S3Result<PutBucketPolicyOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        PublicReadPolicy::read(&input.policy, &input.bucket)?;
        self.set(owner, input.bucket, BucketOption::Policy(Some(input.policy))).await?;
        Ok(PutBucketPolicyOutput {})
    }

    pub(crate) async fn get_bucket_policy(
        &self,
        request: S3Request<GetBucketPolicyInput>,
    ) -> S3Result<GetBucketPolicyOutput> {
        let policy = self.options(owner(&request)?, request.input.bucket).await?.policy;
        Ok(GetBucketPolicyOutput {
            policy: Some(policy.ok_or_else(|| s3_error!(NoSuchBucketPolicy))?),
        })
    }

    pub(crate) async fn get_bucket_policy_status(
        &self,
        request: S3Request<GetBucketPolicyStatusInput>,
    ) -> S3Result<GetBucketPolicyStatusOutput> {
        let policy = self.options(owner(&request)?, request.input.bucket).await?.policy;
        let status = PolicyStatus { is_public: Some(policy.is_some()) };
        Ok(GetBucketPolicyStatusOutput { policy_status: Some(status) })
    }

    pub(crate) async fn delete_bucket_policy(
        &self,
        request: S3Request<DeleteBucketPolicyInput>,
    ) -> S3Result<DeleteBucketPolicyOutput> {
        self.set(owner(&request)?, request.input.bucket, BucketOption::Policy(None)).await?;
        Ok(DeleteBucketPolicyOutput {})
    }
}
