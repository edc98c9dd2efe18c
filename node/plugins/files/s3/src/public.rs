//! Public buckets: the bucket policies that let everybody read, and the addresses at which they do.
//!
//! Bucket names belong to an account, so a request without a signature names it: `/public/ACCOUNT/BUCKET/KEY`.

use files::objects::api::{BucketOption, StorageId};
use http::Uri;
use http::request::Parts;
use s3s::dto::{
    DeleteBucketPolicyInput, DeleteBucketPolicyOutput, GetBucketPolicyInput, GetBucketPolicyOutput,
    GetBucketPolicyStatusInput, GetBucketPolicyStatusOutput, PolicyStatus, PutBucketPolicyInput,
    PutBucketPolicyOutput,
};
use s3s::path::S3Path;
use s3s::{S3Error, S3Request, S3Result, s3_error};
use serde_json::{Map, Value};

use crate::access::{Backend, owner};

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
    /// Keys of the objects that may be read. A `*` at the end stands for anything.
    keys: Vec<String>,
    may_list: bool,
    may_locate: bool,
}

impl PublicReadPolicy {
    /// Reads a policy. One that says anything else than what everybody may read is refused, and not applied in part.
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

impl Backend {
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
