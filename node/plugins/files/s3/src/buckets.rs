//! Buckets, their versioning and their CORS rules.

use files::objects::api::{
    AbortUpload, BucketOption, BucketOptions, BucketView, CorsRule, CreateBucket, DeleteBucket,
    DeleteBucketWithUploads, ListBuckets, ListUploads, ListVersions, NamedCorsRule, PageVersions,
    ReadBucket, ReadOptions, SetOption, StorageId, Versioning,
};
use s3s::dto::{
    Bucket, BucketVersioningStatus, CORSConfiguration, CORSRule, CreateBucketConfiguration,
    CreateBucketInput, CreateBucketOutput, DeleteBucketCorsInput, DeleteBucketCorsOutput,
    DeleteBucketInput, DeleteBucketOutput, GetBucketCorsInput, GetBucketCorsOutput,
    GetBucketLocationInput, GetBucketLocationOutput, GetBucketVersioningInput,
    GetBucketVersioningOutput, HeadBucketInput, HeadBucketOutput, ListBucketsInput,
    ListBucketsOutput, PutBucketCorsInput, PutBucketCorsOutput, PutBucketVersioningInput,
    PutBucketVersioningOutput, VersioningConfiguration,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::owner;
use crate::backend::Backend;
use crate::errors::{failed, is_unsupported};
use crate::fields::judge;
use crate::lists::{limit, write_owner};
use crate::text::timestamp;

/// Most CORS rules of a bucket, and most lifecycle rules. Each kind is stored in one row.
pub(crate) const RULES_MAX: usize = 100;

/// Longest name of a rule, in characters. Source: S3.
pub(crate) const RULE_NAME_CHARS_MAX: usize = 255;

impl Backend {
    pub(crate) async fn create_bucket(
        &self,
        request: S3Request<CreateBucketInput>,
    ) -> S3Result<CreateBucketOutput> {
        let (owner, bucket) = (owner(&request)?, request.input.bucket);
        // Every bucket is in every region.
        let CreateBucketConfiguration {
            bucket: kind,
            location: zone,
            location_constraint: _,
            tags,
        } = request.input.create_bucket_configuration.unwrap_or_default();
        if kind.is_some() || zone.is_some() {
            return Err(s3_error!(NotImplemented, "There are no directory buckets."));
        }
        if tags.is_some_and(|it| !it.is_empty()) {
            return Err(s3_error!(NotImplemented, "Create the bucket, and then put its tags."));
        }
        let location = Some(format!("/{bucket}"));
        self.objects.call(owner, &CreateBucket { bucket }).await.map_err(failed)?;
        Ok(CreateBucketOutput { bucket_arn: None, location })
    }

    pub(crate) async fn delete_bucket(
        &self,
        request: S3Request<DeleteBucketInput>,
    ) -> S3Result<DeleteBucketOutput> {
        let (owner, bucket) = (owner(&request)?, request.input.bucket);
        let delete = DeleteBucketWithUploads(DeleteBucket { bucket: bucket.clone() });
        match self.objects.call(owner, &delete).await {
            Err(problem) if is_unsupported(&problem) => {}
            done => return done.map(|()| DeleteBucketOutput {}).map_err(failed),
        }
        let list =
            ListVersions { bucket: bucket.clone(), prefix: String::new(), after: None, limit: 1 };
        let page = PageVersions { list, after_version: None };
        let first = self.objects.ask(owner, &page).await.map_err(failed)?;
        // A leader of release 4 takes a command for each upload.
        if first.versions.is_empty() {
            let list = ListUploads { bucket: bucket.clone(), prefix: String::new() };
            for it in self.objects.ask(owner, &list).await.map_err(failed)?.uploads {
                self.objects
                    .call(owner, &AbortUpload { upload: it.upload })
                    .await
                    .map_err(failed)?;
            }
        }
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
        let (owner, input) = (owner(&request)?, request.input);
        let mut buckets = self.objects.ask(owner, &ListBuckets {}).await.map_err(failed)?.buckets;
        buckets.retain(|it| {
            it.name.starts_with(input.prefix.as_deref().unwrap_or_default())
                && Some(&it.name) > input.continuation_token.as_ref()
        });
        let limit = limit(input.max_buckets)?.max(1) as usize;
        let continuation_token = buckets.get(limit).map(|_| buckets[limit - 1].name.clone());
        let listed = |it: BucketView| Bucket {
            name: Some(it.name),
            creation_date: Some(timestamp(it.created_at)),
            ..Bucket::default()
        };
        let buckets = Some(buckets.into_iter().take(limit).map(listed).collect());
        Ok(ListBucketsOutput {
            buckets,
            continuation_token,
            owner: Some(write_owner(owner)),
            prefix: input.prefix,
        })
    }

    async fn bucket(&self, owner: StorageId, bucket: String) -> S3Result<BucketView> {
        self.objects.ask(owner, &ReadBucket { bucket }).await.map_err(failed)
    }

    pub(crate) async fn options(
        &self,
        owner: StorageId,
        bucket: String,
    ) -> S3Result<BucketOptions> {
        self.objects.ask(owner, &ReadOptions { bucket }).await.map_err(failed)
    }

    pub(crate) async fn set(
        &self,
        owner: StorageId,
        bucket: String,
        option: BucketOption,
    ) -> S3Result<()> {
        self.objects.call(owner, &SetOption { bucket, option }).await.map_err(failed)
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
        let VersioningConfiguration { mfa_delete, status } = input.versioning_configuration;
        judge("mfa_delete", mfa_delete.as_ref(), owner)?;
        let versioning = match status.as_ref().map(BucketVersioningStatus::as_str) {
            Some(BucketVersioningStatus::ENABLED) => Versioning::On,
            Some(BucketVersioningStatus::SUSPENDED) => Versioning::Suspended,
            _ => return Err(s3_error!(MalformedXML, "Status is Enabled or Suspended.")),
        };
        self.set(owner, input.bucket, BucketOption::Versioning(versioning)).await?;
        Ok(PutBucketVersioningOutput {})
    }

    pub(crate) async fn get_bucket_cors(
        &self,
        request: S3Request<GetBucketCorsInput>,
    ) -> S3Result<GetBucketCorsOutput> {
        let (owner, bucket) = (owner(&request)?, request.input.bucket);
        let rules = self.bucket(owner, bucket.clone()).await?.rules.cors;
        if rules.is_empty() {
            return Err(s3_error!(NoSuchCORSConfiguration));
        }
        let mut names = self.options(owner, bucket).await?.cors_names.into_iter();
        let rule = |it: CorsRule| CORSRule {
            allowed_headers: Some(it.headers),
            allowed_methods: it.methods,
            allowed_origins: it.origins,
            expose_headers: Some(it.exposed),
            id: names.next().flatten(),
            max_age_seconds: it.max_age_seconds.and_then(|it| it.try_into().ok()),
        };
        Ok(GetBucketCorsOutput { cors_rules: Some(rules.into_iter().map(rule).collect()) })
    }

    pub(crate) async fn put_bucket_cors(
        &self,
        request: S3Request<PutBucketCorsInput>,
    ) -> S3Result<PutBucketCorsOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let CORSConfiguration { cors_rules } = input.cors_configuration;
        if cors_rules.len() > RULES_MAX {
            return Err(s3_error!(InvalidRequest, "A bucket has at most {RULES_MAX} CORS rules."));
        }
        let rules = cors_rules.into_iter().map(read_cors).collect::<S3Result<_>>()?;
        self.set(owner, input.bucket, BucketOption::Cors(rules)).await?;
        Ok(PutBucketCorsOutput {})
    }

    pub(crate) async fn delete_bucket_cors(
        &self,
        request: S3Request<DeleteBucketCorsInput>,
    ) -> S3Result<DeleteBucketCorsOutput> {
        let (owner, bucket) = (owner(&request)?, request.input.bucket);
        self.set(owner, bucket, BucketOption::Cors(Vec::new())).await?;
        Ok(DeleteBucketCorsOutput {})
    }
}

fn read_cors(rule: CORSRule) -> S3Result<NamedCorsRule> {
    let CORSRule {
        allowed_headers,
        allowed_methods: methods,
        allowed_origins: origins,
        expose_headers,
        id: name,
        max_age_seconds,
    } = rule;
    let (headers, exposed) =
        (allowed_headers.unwrap_or_default(), expose_headers.unwrap_or_default());
    let is_rule =
        methods.iter().all(|it| ["DELETE", "GET", "HEAD", "POST", "PUT"].contains(&it.as_str()))
            && origins.iter().chain(&headers).all(|it| it.matches('*').count() <= 1)
            && name.as_ref().is_none_or(|it| it.chars().count() <= RULE_NAME_CHARS_MAX)
            && max_age_seconds.is_none_or(|it| it >= 0);
    if !is_rule {
        return Err(s3_error!(
            InvalidRequest,
            "A CORS rule has an unknown method, several wildcards in a pattern, too long an ID or a negative age."
        ));
    }
    let max_age_seconds = max_age_seconds.map(i32::unsigned_abs);
    Ok(NamedCorsRule {
        name,
        rule: CorsRule { origins, methods, headers, exposed, max_age_seconds },
    })
}
