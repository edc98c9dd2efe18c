//! Operations that set up the warehouse, and set a report. They check with other services first.

use base::accounts::api::{Credentials, Open, OpenError, PasswordHash, Profile, UserId};
use base::jobs::api::QueueOwnerId;
use base::outcome::{PARTLY_DONE, UNFINISHED, await_messages, partly_done};
use base::schedules::api::{PreviewSchedule, ScheduleError, SetSchedule};
use entity::digest::{hex, sha256};
use entity::operation::NOT_FINALIZED;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};
use files::objects::api::{
    CreateBucket, CreateBucketError, ReadBucket, StorageId, Versioning, is_service_bucket,
};

use crate::warehouse::api::{
    ReadLastOwner, ReadWarehouse, ReportError, SetSqlReport, WarehouseError, WarehouseId,
    WarehouseSettings, number,
};
use crate::warehouse::state::invalid;

/// Turns the warehouse on, or changes it. The first time this adds the built-in reports.
#[data]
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

impl Operation for SetWarehouse {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        let of_owner = [OpenError::PROBLEMS, &[NOT_FINALIZED, PARTLY_DONE, UNFINISHED]].concat();
        [WarehouseError::PROBLEMS, CreateBucketError::PROBLEMS, &of_owner].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let before = cx.ask(&WarehouseId::ONLY, &ReadWarehouse {})??.settings;
        let known = match self.owner.or(before.as_ref().map(|it| it.owner)) {
            None => last_owner(cx)?,
            given => given,
        };
        let Self { owner: _, bucket, kept_days, snapshot_days, load_seconds } = self.clone();
        let owner = if let Some(owner) = known { owner } else { UserId(cx.request()?) };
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
        if known.is_some() && cx.ask(&owner, &Profile {})?.is_err() {
            return Err(invalid("owner", "the id of an account").into());
        }

        let (storage, bucket) = (StorageId(owner), settings.bucket.clone());
        match cx.ask(&storage, &ReadBucket { bucket: bucket.clone() })? {
            // Earlier versions would keep the rows of deleted accounts.
            Ok(found)
                if found.rules.versioning != Versioning::Off || is_service_bucket(&bucket) =>
            {
                return Err(invalid("bucket", "an ordinary bucket without versions").into());
            }
            Ok(_) if known.is_some() => return Ok(cx.call(&WarehouseId::ONLY, &settings)??),
            Ok(_) => {}
            // The bucket comes first, so that a wrong name opens no account.
            Err(_missing) => cx.call(&storage, &CreateBucket { bucket })??,
        }
        if known.is_none() {
            open_owner(owner, cx)?;
        }
        cx.call(&WarehouseId::ONLY, &settings)?.map_err(partly_done)
    }
}

/// The owner of a warehouse that is off, if it has no password.
fn last_owner(cx: &mut Operating<'_>) -> Result<Option<UserId>, Stop> {
    let Some(owner) = cx.ask(&WarehouseId::ONLY, &ReadLastOwner {})?? else { return Ok(None) };
    Ok((cx.ask(&owner, &Credentials {})? == Ok(PasswordHash::NONE)).then_some(owner))
}

/// Opens an account that no password matches.
fn open_owner(owner: UserId, cx: &mut Operating<'_>) -> Result<(), Stop> {
    let suffix = hex(&sha256(owner.to_string().as_bytes())[..6]);
    let handle = format!("warehouse_{suffix}").parse().expect("it has the form of a handle");
    cx.call(&owner, &Open { handle, password_hash: PasswordHash::NONE })??;
    await_messages(cx, |cx| Ok(cx.ask(&owner, &Profile {})?.ok().map(drop)))
}

impl Operation for SetSqlReport {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ReportError::PROBLEMS, ScheduleError::PROBLEMS, WarehouseError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        self.check()?;
        cx.ask(&WarehouseId::ONLY, &ReadWarehouse {})??.settings.ok_or(WarehouseError::Off)?;
        if let Some(SetSchedule { start, zone, rule, .. }) = self.to_schedule() {
            cx.ask(&QueueOwnerId::SYSTEM, &PreviewSchedule { start, zone, rule })??;
        }
        Ok(cx.call(&WarehouseId::ONLY, self)??)
    }
}
