//! Buckets: their versioning, CORS rules and lifecycle rules.

use std::collections::BTreeSet;

use files::objects::api::{
    AbortUpload, BucketOption, BucketOptions, BucketView, CorsRule, CreateBucket, DeleteBucket,
    DeleteBucketWithUploads, Expiration, KEY_BYTES_MAX, LifecycleFilter, LifecycleRule as Rule,
    ListBuckets, ListUploads, ListVersions, NamedCorsRule, NoncurrentExpiration, PageVersions,
    ReadBucket, ReadOptions, SetOption, StorageId, TAGS_MAX, Versioning,
};
use s3s::dto::{
    AbortIncompleteMultipartUpload, Bucket, BucketLifecycleConfiguration, BucketVersioningStatus,
    CORSConfiguration, CORSRule, CreateBucketConfiguration, CreateBucketInput, CreateBucketOutput,
    DeleteBucketCorsInput, DeleteBucketCorsOutput, DeleteBucketInput, DeleteBucketLifecycleInput,
    DeleteBucketLifecycleOutput, DeleteBucketOutput, ExpirationStatus, GetBucketCorsInput,
    GetBucketCorsOutput, GetBucketLifecycleConfigurationInput,
    GetBucketLifecycleConfigurationOutput, GetBucketLocationInput, GetBucketLocationOutput,
    GetBucketVersioningInput, GetBucketVersioningOutput, HeadBucketInput, HeadBucketOutput,
    LifecycleExpiration, LifecycleRule, LifecycleRuleAndOperator, LifecycleRuleFilter,
    ListBucketsInput, ListBucketsOutput, NoncurrentVersionExpiration, PutBucketCorsInput,
    PutBucketCorsOutput, PutBucketLifecycleConfigurationInput,
    PutBucketLifecycleConfigurationOutput, PutBucketVersioningInput, PutBucketVersioningOutput,
    VersioningConfiguration,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::{S3Backend, owner};
use crate::errors::{failed, is_unsupported};
use crate::fields::judge;
use crate::lists::{limit, write_owner};
use crate::tags::{read_tag_set, write_tags};
use crate::text::{read_time, timestamp};

/// Most CORS rules of a bucket, and most lifecycle rules. Each kind is stored in one row.
const RULES_MAX: usize = 100;

/// Longest name of a rule, in characters. Source: S3.
const RULE_NAME_CHARS_MAX: usize = 255;

impl S3Backend {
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

// Lifecycle rules of a bucket. One that cannot be applied in full is refused.

/// Microseconds of a day.
const DAY_MICROS: u64 = 24 * 60 * 60 * 1_000_000;

impl S3Backend {
    pub(crate) async fn get_bucket_lifecycle_configuration(
        &self,
        request: S3Request<GetBucketLifecycleConfigurationInput>,
    ) -> S3Result<GetBucketLifecycleConfigurationOutput> {
        let rules = self.options(owner(&request)?, request.input.bucket).await?.lifecycle;
        if rules.is_empty() {
            return Err(s3_error!(NoSuchLifecycleConfiguration));
        }
        let rules = rules.into_iter().map(write_rule).collect();
        Ok(GetBucketLifecycleConfigurationOutput { rules: Some(rules), ..Default::default() })
    }

    pub(crate) async fn put_bucket_lifecycle_configuration(
        &self,
        request: S3Request<PutBucketLifecycleConfigurationInput>,
    ) -> S3Result<PutBucketLifecycleConfigurationOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let BucketLifecycleConfiguration { rules } =
            input.lifecycle_configuration.ok_or_else(|| s3_error!(MalformedXML))?;
        let mut rules = rules.into_iter().map(read_rule).collect::<S3Result<Vec<_>>>()?;
        for rule in rules.iter_mut().filter(|it| it.name.is_empty()) {
            rule.name = self.objects.id().to_string();
        }
        let names: BTreeSet<_> = rules.iter().map(|it| &it.name).collect();
        let is_name = |it: &&String| it.chars().count() <= RULE_NAME_CHARS_MAX;
        if rules.len() > RULES_MAX || names.into_iter().filter(is_name).count() < rules.len() {
            return Err(s3_error!(
                InvalidArgument,
                "There are at most {RULES_MAX} rules, each with an ID of its own of at most {RULE_NAME_CHARS_MAX} characters."
            ));
        }
        self.set(owner, input.bucket, BucketOption::Lifecycle(rules)).await?;
        Ok(PutBucketLifecycleConfigurationOutput::default())
    }

    pub(crate) async fn delete_bucket_lifecycle(
        &self,
        request: S3Request<DeleteBucketLifecycleInput>,
    ) -> S3Result<DeleteBucketLifecycleOutput> {
        self.set(owner(&request)?, request.input.bucket, BucketOption::Lifecycle(Vec::new()))
            .await?;
        Ok(DeleteBucketLifecycleOutput {})
    }
}

fn read_rule(rule: LifecycleRule) -> S3Result<Rule> {
    let LifecycleRule {
        abort_incomplete_multipart_upload: abort,
        expiration,
        filter,
        id,
        noncurrent_version_expiration,
        noncurrent_version_transitions,
        prefix,
        status,
        transitions,
    } = rule;
    if transitions.is_some() || noncurrent_version_transitions.is_some() {
        return Err(s3_error!(
            NotImplemented,
            "There is only one storage class, so rules have no transitions."
        ));
    }
    let filter = match (filter, prefix) {
        (Some(_), Some(_)) => {
            return Err(s3_error!(MalformedXML, "A rule has Filter or Prefix, not both."));
        }
        (filter, prefix) => {
            read_filter(filter.unwrap_or(LifecycleRuleFilter { prefix, ..Default::default() }))?
        }
    };
    let noncurrent = |it| -> S3Result<_> {
        let NoncurrentVersionExpiration { newer_noncurrent_versions: kept, noncurrent_days } = it;
        let kept = kept.map(|it| positive(Some(it))).transpose()?;
        Ok(NoncurrentExpiration { days: positive(noncurrent_days)?, kept })
    };
    let upload_days =
        |AbortIncompleteMultipartUpload { days_after_initiation }| positive(days_after_initiation);
    let rule = Rule {
        name: id.unwrap_or_default(),
        is_enabled: match status.as_str() {
            ExpirationStatus::ENABLED => true,
            ExpirationStatus::DISABLED => false,
            _ => return Err(s3_error!(MalformedXML, "Status is Enabled or Disabled.")),
        },
        filter,
        expiration: expiration.map(read_expiration).transpose()?,
        noncurrent: noncurrent_version_expiration.map(noncurrent).transpose()?,
        upload_days: abort.map(upload_days).transpose()?,
    };
    if rule.expiration.is_none() && rule.noncurrent.is_none() && rule.upload_days.is_none() {
        return Err(s3_error!(InvalidRequest, "A rule has at least one action."));
    }
    let is_by_key =
        rule.upload_days.is_some() || matches!(rule.expiration, Some(Expiration::Markers(_)));
    if is_by_key && !is_prefix(&rule.filter) {
        return Err(s3_error!(
            InvalidRequest,
            "Uploads and delete markers are selected by prefix only."
        ));
    }
    Ok(rule)
}

fn is_prefix(filter: &LifecycleFilter) -> bool {
    filter.tags.is_empty() && filter.above_bytes.is_none() && filter.below_bytes.is_none()
}

fn positive(number: Option<i32>) -> S3Result<u32> {
    let number = number.and_then(|it| u32::try_from(it).ok()).filter(|it| *it > 0);
    number.ok_or_else(|| s3_error!(InvalidArgument, "Numbers of days and versions are positive."))
}

fn read_expiration(expiration: LifecycleExpiration) -> S3Result<Expiration> {
    let LifecycleExpiration { date, days, expired_object_delete_marker } = expiration;
    match (days, date, expired_object_delete_marker) {
        (Some(_), None, None | Some(false)) => positive(days).map(Expiration::Days),
        (None, Some(date), None | Some(false)) => {
            let date = read_time(&date).filter(|it| it.0.is_multiple_of(DAY_MICROS));
            date.map(Expiration::Date)
                .ok_or_else(|| s3_error!(InvalidArgument, "Date is a midnight in UTC."))
        }
        (None, None, Some(is_removed)) => Ok(Expiration::Markers(is_removed)),
        _ => Err(s3_error!(
            MalformedXML,
            "Expiration has one of Days, Date and ExpiredObjectDeleteMarker."
        )),
    }
}

fn read_filter(filter: LifecycleRuleFilter) -> S3Result<LifecycleFilter> {
    let LifecycleRuleFilter { and, object_size_greater_than, object_size_less_than, prefix, tag } =
        filter;
    let outer = LifecycleRuleAndOperator {
        object_size_greater_than,
        object_size_less_than,
        prefix: prefix.filter(|it| !it.is_empty()),
        tags: tag.map(|it| vec![it]),
    };
    if and.is_some() && outer != LifecycleRuleAndOperator::default() {
        return Err(s3_error!(MalformedXML, "A filter with And has all its conditions in there."));
    }
    let LifecycleRuleAndOperator { object_size_greater_than, object_size_less_than, prefix, tags } =
        and.unwrap_or(outer);
    let bytes = |size: Option<i64>| {
        size.map(u64::try_from)
            .transpose()
            .map_err(|_negative| s3_error!(InvalidArgument, "A size is negative."))
    };
    if prefix.as_ref().is_some_and(|it| it.len() > KEY_BYTES_MAX) {
        return Err(s3_error!(InvalidArgument, "The prefix is longer than a key."));
    }
    if object_size_greater_than.zip(object_size_less_than).is_some_and(|it| it.0 >= it.1) {
        return Err(s3_error!(InvalidRequest, "No size is between these two."));
    }
    Ok(LifecycleFilter {
        prefix: prefix.unwrap_or_default(),
        tags: read_tag_set(tags.unwrap_or_default(), TAGS_MAX)?,
        above_bytes: bytes(object_size_greater_than)?,
        below_bytes: bytes(object_size_less_than)?,
    })
}

fn write_rule(rule: Rule) -> LifecycleRule {
    let Rule { name, is_enabled, filter, expiration, noncurrent, upload_days } = rule;
    let status = if is_enabled { ExpirationStatus::ENABLED } else { ExpirationStatus::DISABLED };
    let none = LifecycleExpiration::default();
    let expiration = expiration.map(|it| match it {
        Expiration::Days(days) => LifecycleExpiration { days: days.try_into().ok(), ..none },
        Expiration::Date(date) => LifecycleExpiration { date: Some(timestamp(date)), ..none },
        Expiration::Markers(it) => {
            LifecycleExpiration { expired_object_delete_marker: Some(it), ..none }
        }
    });
    LifecycleRule {
        abort_incomplete_multipart_upload: upload_days
            .map(|it| AbortIncompleteMultipartUpload { days_after_initiation: it.try_into().ok() }),
        expiration,
        filter: Some(write_filter(filter)),
        id: Some(name),
        noncurrent_version_expiration: noncurrent.map(|it| NoncurrentVersionExpiration {
            newer_noncurrent_versions: it.kept.and_then(|it| it.try_into().ok()),
            noncurrent_days: it.days.try_into().ok(),
        }),
        noncurrent_version_transitions: None,
        prefix: None,
        status: ExpirationStatus::from_static(status),
        transitions: None,
    }
}

fn write_filter(filter: LifecycleFilter) -> LifecycleRuleFilter {
    let has_prefix = !filter.prefix.is_empty() || is_prefix(&filter);
    let LifecycleFilter { prefix, tags, above_bytes, below_bytes } = filter;
    let sizes = [above_bytes, below_bytes].map(|it| it?.try_into().ok());
    let conditions = usize::from(has_prefix) + tags.len() + sizes.iter().flatten().count();
    let [object_size_greater_than, object_size_less_than] = sizes;
    let (prefix, mut tags) = (has_prefix.then_some(prefix), write_tags(tags));
    if conditions == 1 {
        return LifecycleRuleFilter {
            and: None,
            object_size_greater_than,
            object_size_less_than,
            prefix,
            tag: tags.pop(),
        };
    }
    let and = LifecycleRuleAndOperator {
        object_size_greater_than,
        object_size_less_than,
        prefix,
        tags: Some(tags),
    };
    LifecycleRuleFilter { and: Some(and), ..Default::default() }
}
