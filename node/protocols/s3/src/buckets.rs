//! Buckets and their rules.

use files::objects::api::{
    BucketRules, BucketView, ConfigureBucket, CorsRule, CreateBucket, DeleteBucket, ExpiryRule,
    ListBuckets, ReadBucket, StorageId, Versioning,
};
use s3s::dto::{
    Bucket, BucketVersioningStatus, CORSRule, CreateBucketInput, CreateBucketOutput,
    DeleteBucketCorsInput, DeleteBucketCorsOutput, DeleteBucketInput, DeleteBucketLifecycleInput,
    DeleteBucketLifecycleOutput, DeleteBucketOutput, ExpirationStatus, GetBucketCorsInput,
    GetBucketCorsOutput, GetBucketLifecycleConfigurationInput,
    GetBucketLifecycleConfigurationOutput, GetBucketLocationInput, GetBucketLocationOutput,
    GetBucketVersioningInput, GetBucketVersioningOutput, HeadBucketInput, HeadBucketOutput,
    LifecycleExpiration, LifecycleRule, LifecycleRuleFilter, ListBucketsInput, ListBucketsOutput,
    PutBucketCorsInput, PutBucketCorsOutput, PutBucketLifecycleConfigurationInput,
    PutBucketLifecycleConfigurationOutput, PutBucketVersioningInput, PutBucketVersioningOutput,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::owner;
use crate::backend::Backend;
use crate::errors::failed;
use crate::text::timestamp;

impl Backend {
    pub(crate) async fn create_bucket(
        &self,
        request: S3Request<CreateBucketInput>,
    ) -> S3Result<CreateBucketOutput> {
        let (owner, bucket) = (owner(&request)?, request.input.bucket);
        let location = Some(format!("/{bucket}"));
        self.objects.call(owner, &CreateBucket { bucket }).await.map_err(failed)?;
        Ok(CreateBucketOutput { location })
    }

    pub(crate) async fn delete_bucket(
        &self,
        request: S3Request<DeleteBucketInput>,
    ) -> S3Result<DeleteBucketOutput> {
        let (owner, bucket) = (owner(&request)?, request.input.bucket);
        self.objects.call(owner, &DeleteBucket { bucket }).await.map_err(failed)?;
        Ok(DeleteBucketOutput {})
    }

    pub(crate) async fn head_bucket(
        &self,
        request: S3Request<HeadBucketInput>,
    ) -> S3Result<HeadBucketOutput> {
        self.bucket(owner(&request)?, request.input.bucket).await?;
        Ok(HeadBucketOutput::default())
    }

    pub(crate) async fn get_bucket_location(
        &self,
        request: S3Request<GetBucketLocationInput>,
    ) -> S3Result<GetBucketLocationOutput> {
        self.bucket(owner(&request)?, request.input.bucket).await?;
        Ok(GetBucketLocationOutput::default())
    }

    pub(crate) async fn list_buckets(
        &self,
        request: S3Request<ListBucketsInput>,
    ) -> S3Result<ListBucketsOutput> {
        let found = self.objects.ask(owner(&request)?, &ListBuckets {}).await.map_err(failed)?;
        let listed = |it: BucketView| Bucket {
            name: Some(it.name),
            creation_date: Some(timestamp(it.created_at)),
            ..Bucket::default()
        };
        let buckets = found.buckets.into_iter().map(listed).collect();
        Ok(ListBucketsOutput { buckets: Some(buckets), ..ListBucketsOutput::default() })
    }

    async fn bucket(&self, owner: StorageId, bucket: String) -> S3Result<BucketView> {
        self.objects.ask(owner, &ReadBucket { bucket }).await.map_err(failed)
    }

    /// Changes the rules of a bucket.
    async fn change(
        &self,
        owner: StorageId,
        bucket: String,
        change: impl FnOnce(&mut BucketRules) + Send,
    ) -> S3Result<()> {
        let mut rules = self.bucket(owner, bucket.clone()).await?.rules;
        change(&mut rules);
        self.objects.call(owner, &ConfigureBucket { bucket, rules }).await.map_err(failed)
    }

    pub(crate) async fn get_bucket_versioning(
        &self,
        request: S3Request<GetBucketVersioningInput>,
    ) -> S3Result<GetBucketVersioningOutput> {
        let rules = self.bucket(owner(&request)?, request.input.bucket).await?.rules;
        let status = match rules.versioning {
            Versioning::Off => None,
            Versioning::On => {
                Some(BucketVersioningStatus::from_static(BucketVersioningStatus::ENABLED))
            }
            Versioning::Suspended => {
                Some(BucketVersioningStatus::from_static(BucketVersioningStatus::SUSPENDED))
            }
        };
        Ok(GetBucketVersioningOutput { status, ..GetBucketVersioningOutput::default() })
    }

    pub(crate) async fn put_bucket_versioning(
        &self,
        request: S3Request<PutBucketVersioningInput>,
    ) -> S3Result<PutBucketVersioningOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let status = input.versioning_configuration.status;
        let versioning = match status.as_ref().map(BucketVersioningStatus::as_str) {
            Some(BucketVersioningStatus::ENABLED) => Versioning::On,
            Some(BucketVersioningStatus::SUSPENDED) => Versioning::Suspended,
            _ => return Err(s3_error!(MalformedXML, "Status is Enabled or Suspended.")),
        };
        self.change(owner, input.bucket, |rules| rules.versioning = versioning).await?;
        Ok(PutBucketVersioningOutput {})
    }

    pub(crate) async fn get_bucket_cors(
        &self,
        request: S3Request<GetBucketCorsInput>,
    ) -> S3Result<GetBucketCorsOutput> {
        let rules = self.bucket(owner(&request)?, request.input.bucket).await?.rules.cors;
        if rules.is_empty() {
            return Err(s3_error!(NoSuchCORSConfiguration));
        }
        let rule = |it: CorsRule| CORSRule {
            allowed_headers: Some(it.headers),
            allowed_methods: it.methods,
            allowed_origins: it.origins,
            expose_headers: Some(it.exposed),
            id: None,
            max_age_seconds: it.max_age_seconds.and_then(|it| it.try_into().ok()),
        };
        Ok(GetBucketCorsOutput { cors_rules: Some(rules.into_iter().map(rule).collect()) })
    }

    pub(crate) async fn put_bucket_cors(
        &self,
        request: S3Request<PutBucketCorsInput>,
    ) -> S3Result<PutBucketCorsOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let rule = |it: CORSRule| CorsRule {
            origins: it.allowed_origins,
            methods: it.allowed_methods,
            headers: it.allowed_headers.unwrap_or_default(),
            exposed: it.expose_headers.unwrap_or_default(),
            max_age_seconds: it.max_age_seconds.and_then(|it| it.try_into().ok()),
        };
        let cors = input.cors_configuration.cors_rules.into_iter().map(rule).collect();
        self.change(owner, input.bucket, |rules| rules.cors = cors).await?;
        Ok(PutBucketCorsOutput {})
    }

    pub(crate) async fn delete_bucket_cors(
        &self,
        request: S3Request<DeleteBucketCorsInput>,
    ) -> S3Result<DeleteBucketCorsOutput> {
        let (owner, bucket) = (owner(&request)?, request.input.bucket);
        self.change(owner, bucket, |rules| rules.cors.clear()).await?;
        Ok(DeleteBucketCorsOutput {})
    }

    pub(crate) async fn get_bucket_lifecycle_configuration(
        &self,
        request: S3Request<GetBucketLifecycleConfigurationInput>,
    ) -> S3Result<GetBucketLifecycleConfigurationOutput> {
        let rules = self.bucket(owner(&request)?, request.input.bucket).await?.rules.expiry;
        if rules.is_empty() {
            return Err(s3_error!(NoSuchLifecycleConfiguration));
        }
        let rules = rules.into_iter().map(write_expiry).collect();
        Ok(GetBucketLifecycleConfigurationOutput { rules: Some(rules), ..Default::default() })
    }

    pub(crate) async fn put_bucket_lifecycle_configuration(
        &self,
        request: S3Request<PutBucketLifecycleConfigurationInput>,
    ) -> S3Result<PutBucketLifecycleConfigurationOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let rules = input.lifecycle_configuration.ok_or_else(|| s3_error!(MalformedXML))?.rules;
        let expiry = rules.into_iter().map(read_expiry).collect::<S3Result<_>>()?;
        self.change(owner, input.bucket, |rules| rules.expiry = expiry).await?;
        Ok(PutBucketLifecycleConfigurationOutput::default())
    }

    pub(crate) async fn delete_bucket_lifecycle(
        &self,
        request: S3Request<DeleteBucketLifecycleInput>,
    ) -> S3Result<DeleteBucketLifecycleOutput> {
        let (owner, bucket) = (owner(&request)?, request.input.bucket);
        self.change(owner, bucket, |rules| rules.expiry.clear()).await?;
        Ok(DeleteBucketLifecycleOutput {})
    }
}

fn write_expiry(rule: ExpiryRule) -> LifecycleRule {
    let ExpiryRule { name, prefix, days, is_enabled } = rule;
    let status = if is_enabled { ExpirationStatus::ENABLED } else { ExpirationStatus::DISABLED };
    LifecycleRule {
        abort_incomplete_multipart_upload: None,
        expiration: Some(LifecycleExpiration { days: days.try_into().ok(), ..Default::default() }),
        filter: Some(LifecycleRuleFilter { prefix: Some(prefix), ..Default::default() }),
        id: Some(name),
        noncurrent_version_expiration: None,
        noncurrent_version_transitions: None,
        prefix: None,
        status: ExpirationStatus::from_static(status),
        transitions: None,
    }
}

/// Reads a rule. One that would do more than delete by prefix and age is refused, and not applied in part.
fn read_expiry(rule: LifecycleRule) -> S3Result<ExpiryRule> {
    let days =
        rule.expiration.as_ref().and_then(|it| it.days).and_then(|it| u32::try_from(it).ok());
    let filter = rule.filter.unwrap_or_default();
    let has_other = filter.and.is_some()
        || filter.tag.is_some()
        || filter.object_size_greater_than.is_some()
        || filter.object_size_less_than.is_some()
        || rule.transitions.is_some()
        || rule.noncurrent_version_expiration.is_some()
        || rule.noncurrent_version_transitions.is_some();
    match days.filter(|it| *it > 0 && !has_other) {
        Some(days) => Ok(ExpiryRule {
            name: rule.id.unwrap_or_default(),
            prefix: filter.prefix.or(rule.prefix).unwrap_or_default(),
            days,
            is_enabled: rule.status.as_str() == ExpirationStatus::ENABLED,
        }),
        None => Err(s3_error!(
            NotImplemented,
            "Rules can delete objects with a prefix after some days, and nothing else."
        )),
    }
}
