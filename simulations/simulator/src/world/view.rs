//! Answers the queries of workload checks.

use cluster::request::{EntityRequest, RequestKind, ShardFailure, ShardResponse, Trace};
use entity::Time;
use entity::registry::EncodedOutcome;
use workload::{Call, QueryBackend};

use super::cluster::ExecutorWorld;
use super::desk::StepEffects;
use super::sabotage::Sabotage;

impl QueryBackend for ExecutorWorld {
    fn answer(&mut self, call: Call) -> Result<EncodedOutcome, String> {
        let shard = self.directory.shard_for(&call.to).ok_or("there is no such shard")?.0 as usize;
        let mut answer = self.ask(shard, &call)?;
        // Another node has taken the shard, and the former leader notices only now.
        if answer == ShardResponse::Failure(ShardFailure::Moved) {
            self.begin(shard);
            answer = self.ask(shard, &call)?;
        }
        match answer {
            ShardResponse::Outcome(outcome) => Ok(outcome),
            ShardResponse::Failure(failure) => Err(match &self.journal {
                Some(journal) => journal.explain(&call, &failure),
                None => format!("{:?} fails: {failure:?}", call.to),
            }),
        }
    }

    fn is_at_rest(&self) -> bool {
        true
    }

    fn now(&self) -> Time {
        self.now
    }
}

impl ExecutorWorld {
    fn ask(&mut self, number: usize, call: &Call) -> Result<ShardResponse, String> {
        /// Far more steps than a takeover and a query need.
        const STEPS_MAX: usize = 10_000;
        let (now, faults) = (self.now, &self.faults);
        let shard = &mut self.shards[number];
        let seat = shard.newest().ok_or("nobody has the shard")?;
        for _ in 0..STEPS_MAX {
            if shard.life(seat).is_some_and(|it| it.executor.is_serving()) {
                break;
            }
            shard.step(seat, now, faults, Sabotage::None);
        }
        let Call { to, caller, tag, body, .. } = call.clone();
        let (verb, trace) = (RequestKind::Query, Trace::default());
        shard.request(seat, 0, EntityRequest { to, caller, verb, tag, body, trace });
        for _ in 0..STEPS_MAX {
            let (outputs, StepEffects { .. }) = shard.step(seat, now, faults, Sabotage::None);
            for output in outputs {
                if let cluster::executor::ExecutorOutput::Answer { answer, .. } = output {
                    self.log_runs(number, seat);
                    return Ok(answer);
                }
            }
        }
        Err("it does not answer".to_owned())
    }
}
