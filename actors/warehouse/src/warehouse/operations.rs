//! Operations that set up the warehouse, and set a report. They check with other services first.

use base::accounts::api::{Credentials, Open, OpenError, PasswordHash, Profile, UserId};
use base::jobs::api::QueueOwnerId;
use base::outcome::{PARTLY_DONE, UNFINISHED, await_messages, partly_done};
use base::schedules::api::{PreviewSchedule, ScheduleError, SetSchedule};
use entity::builtin::prelude::*;
use entity::digest::{hex, sha256};
use entity::operation::NOT_FINALIZED;
use files::objects::api::{
    CreateBucket, CreateBucketError, ReadBucket, StorageId, Versioning, is_service_bucket,
};

use crate::warehouse::state::{ReadLastOwner, ReadWarehouse, invalid};
use crate::warehouse::types::{
    ReportError, SetSqlReport, WarehouseError, WarehouseId, WarehouseSettings,
};

/// Turns the warehouse on, or changes it. The first time this adds the built-in reports.
#[json]
pub(super) struct SetWarehouse {
    /// The account that has the files, and in whose quota they count. When not given, a warehouse that is on keeps its owner,
    /// and any other gets one that cannot log in.
    owner: Option<UserId>,
    /// Its bucket, which is created if it is missing: at most 63 characters.
    bucket: String,
    /// For how many days events and results are kept: 1 to 3,660, 400 when not given.
    #[serde(default = "number::<400>")]
    kept_days: u32,
    /// For how many days snapshots are kept: 1 to 3,660, 7 when not given.
    #[serde(default = "number::<7>")]
    snapshot_days: u32,
    /// Pause between two loads of new events into the files, in seconds: 1 to 3,600, 60 when not given.
    #[serde(default = "number::<60>")]
    load_seconds: u32,
}

#[operation(errors(
    WarehouseError,
    CreateBucketError,
    OpenError,
    NOT_FINALIZED,
    PARTLY_DONE,
    UNFINISHED
))]
async fn set_warehouse(request: &SetWarehouse, cx: &RequestContext) -> Result<(), Problem> {
    let before = cx.ask(&WarehouseId::ONLY, &ReadWarehouse {}).await?.settings;
    let known = match request.owner.or(before.as_ref().map(|it| it.owner)) {
        None => last_owner(cx).await?,
        given => given,
    };
    let SetWarehouse { owner: _, bucket, kept_days, snapshot_days, load_seconds } = request.clone();
    let owner = if let Some(owner) = known { owner } else { UserId(cx.request().await?) };
    let settings = WarehouseSettings {
        owner,
        bucket,
        capture_keys: before.iter().flat_map(|it| it.capture_keys.clone()).collect(),
        kept_days,
        snapshot_days,
        load_seconds,
    };
    settings.check()?;
    settings.check_after(before.as_ref())?;
    if known.is_some() && cx.try_ask(&owner, &Profile {}).await?.is_err() {
        return Err(invalid("owner", "the id of an account").into());
    }

    let (storage, bucket) = (StorageId(owner), settings.bucket.clone());
    match cx.try_ask(&storage, &ReadBucket { bucket: bucket.clone() }).await? {
        // Earlier versions would keep the rows of deleted accounts.
        Ok(found) if found.rules.versioning != Versioning::Off || is_service_bucket(&bucket) => {
            return Err(invalid("bucket", "an ordinary bucket without versions").into());
        }
        Ok(_) if known.is_some() => return cx.call(&WarehouseId::ONLY, &settings).await,
        Ok(_) => {}
        // The bucket comes first, so that a wrong name opens no account.
        Err(_missing) => cx.call(&storage, &CreateBucket { bucket }).await?,
    }
    if known.is_none() {
        open_owner(owner, cx).await?;
    }
    cx.try_call(&WarehouseId::ONLY, &settings).await?.map_err(partly_done)
}

/// The owner of a warehouse that is off, if it has no password.
async fn last_owner(cx: &RequestContext) -> Result<Option<UserId>, Problem> {
    let Some(owner) = cx.ask(&WarehouseId::ONLY, &ReadLastOwner {}).await? else { return Ok(None) };
    Ok((cx.try_ask(&owner, &Credentials {}).await? == Ok(PasswordHash::NONE)).then_some(owner))
}

/// Opens an account that no password matches.
async fn open_owner(owner: UserId, cx: &RequestContext) -> Result<(), Problem> {
    let suffix = hex(&sha256(owner.to_string().as_bytes())[..6]);
    let handle = format!("warehouse_{suffix}").parse().expect("it has the form of a handle");
    cx.call(&owner, &Open { handle, password_hash: PasswordHash::NONE }).await?;
    await_messages(cx, async || Ok(cx.try_ask(&owner, &Profile {}).await?.ok().map(drop))).await
}

#[operation(errors(ReportError, ScheduleError, WarehouseError))]
async fn set_sql_report(request: &SetSqlReport, cx: &RequestContext) -> Result<(), Problem> {
    request.check()?;
    cx.ask(&WarehouseId::ONLY, &ReadWarehouse {}).await?.settings.ok_or(WarehouseError::Off)?;
    if let Some(SetSchedule { start, zone, rule, .. }) = request.to_schedule() {
        cx.ask(&QueueOwnerId::SYSTEM, &PreviewSchedule { start, zone, rule }).await?;
    }
    cx.call(&WarehouseId::ONLY, request).await
}
