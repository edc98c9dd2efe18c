//! Operations that set up the warehouse, and set a report. They check with other services first.

use base::accounts::api::Profile;
use base::jobs::api::QueueOwnerId;
use base::outcome::{PARTLY_DONE, partly_done};
use base::schedules::api::{PreviewSchedule, ScheduleError, SetSchedule};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop};
use files::objects::api::{
    CreateBucket, CreateBucketError, ReadBucket, StorageId, Versioning, is_service_bucket,
};

use crate::warehouse::api::{
    ReadWarehouse, ReportError, SetSqlReport, WarehouseError, WarehouseId, WarehouseSettings,
};
use crate::warehouse::state::invalid;

impl Operation for WarehouseSettings {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [WarehouseError::PROBLEMS, CreateBucketError::PROBLEMS, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        self.check()?;
        self.check_after(cx.ask(&WarehouseId::ONLY, &ReadWarehouse {})??.settings.as_ref())?;
        if cx.ask(&self.owner, &Profile {})?.is_err() {
            return Err(invalid("owner", "the id of an account").into());
        }
        let (storage, bucket) = (StorageId(self.owner), self.bucket.clone());
        match cx.ask(&storage, &ReadBucket { bucket: bucket.clone() })? {
            // Earlier versions would keep the rows of deleted accounts.
            Ok(found)
                if found.rules.versioning != Versioning::Off || is_service_bucket(&bucket) =>
            {
                Err(invalid("bucket", "an ordinary bucket without versions").into())
            }
            Ok(_) => Ok(cx.call(&WarehouseId::ONLY, self)??),
            Err(_missing) => {
                cx.call(&storage, &CreateBucket { bucket })??;
                cx.call(&WarehouseId::ONLY, self)?.map_err(partly_done)
            }
        }
    }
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
