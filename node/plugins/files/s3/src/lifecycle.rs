//! Lifecycle rules of a bucket. One that cannot be applied in full is refused.

use std::collections::BTreeSet;

use files::objects::api::{
    BucketOption, Expiration, KEY_BYTES_MAX, LifecycleFilter, LifecycleRule as Rule,
    NoncurrentExpiration, TAGS_MAX,
};
use s3s::dto::{
    AbortIncompleteMultipartUpload, BucketLifecycleConfiguration, DeleteBucketLifecycleInput,
    DeleteBucketLifecycleOutput, ExpirationStatus, GetBucketLifecycleConfigurationInput,
    GetBucketLifecycleConfigurationOutput, LifecycleExpiration, LifecycleRule,
    LifecycleRuleAndOperator, LifecycleRuleFilter, NoncurrentVersionExpiration,
    PutBucketLifecycleConfigurationInput, PutBucketLifecycleConfigurationOutput,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::owner;
use crate::backend::Backend;
use crate::buckets::{RULE_NAME_CHARS_MAX, RULES_MAX};
use crate::tags::{read_tag_set, write_tags};
use crate::text::{read_time, timestamp};

/// Microseconds of a day.
const DAY_MICROS: u64 = 24 * 60 * 60 * 1_000_000;

impl Backend {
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
