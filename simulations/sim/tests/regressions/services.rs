//! Services, their workloads, and the simulated shard that runs them.

use std::sync::Arc;
use std::time::Duration;

use actors::crawls::api::{CrawlId, HostName, Revisit};
use actors::objects::api::{AppendPart, BeginUpload, TakeOver};
use actors::posts::api::FOLLOWERS_INLINE_MAX;
use cluster::executor::{Executor, ExecutorInput, ExecutorLimits, ExecutorOutput, ExecutorSetup};
use cluster::memory::{MemoryShard, ReadBehavior};
use cluster::request::{EntityRequest, RequestKind, ShardResponse, Trace};
use cluster::sender::CommandIdAllocator;
use cluster::slots::SlotDirectory;
use entity::registry::EncodedOutcome;
use entity::service::registry;
use entity::setting::SettingValues;
use entity::{Command, Id, Release, Time};
use probe::{Mutant, assert_kills};
use simulations::chance::Rng;
use simulations::golden::script::perform;
use simulations::world::cluster::BEGINNING;
use simulations::world::shard::SimulatedShard;
use workload::{Call, CallOutcome, QueryBackend, SettledWorld, Workload};

use super::rig::SHARD;

fn setup() -> ExecutorSetup {
    ExecutorSetup {
        shard: SHARD,
        incarnation: 1,
        registry: Arc::new(registry(&actors::services())),
        directory: Arc::new(SlotDirectory::even(1)),
        release: Release::NEWEST,
        chance: 0,
        knobs: ExecutorLimits::default(),
    }
}

/// A shard that has to fetch every row, and whose clock advances meanwhile.
struct ColdShard {
    memory: MemoryShard,
    executor: Executor,
    sender: CommandIdAllocator,
    now: Time,
}

impl ColdShard {
    fn new() -> Self {
        let (mut memory, mut executor) = (MemoryShard::new(), Executor::new(setup()));
        for _ in 0..10 {
            executor.step(&mut memory.seat(0), BEGINNING);
        }
        assert!(executor.is_serving());
        memory.reads = ReadBehavior::Cold;
        memory.delay_fetches(1);
        Self { memory, executor, sender: CommandIdAllocator::new(1), now: BEGINNING }
    }

    fn call(&mut self, call: Call) -> CallOutcome {
        match self.answer(call).unwrap() {
            EncodedOutcome::Reply(bytes) => CallOutcome::Reply(bytes),
            EncodedOutcome::Refusal(bytes) => panic!("refused: {bytes:?}"),
        }
    }
}

impl QueryBackend for ColdShard {
    fn answer(&mut self, call: Call) -> Result<EncodedOutcome, String> {
        let Call { to, caller, tag, body, is_command } = call;
        let id = is_command.then(|| self.sender.name(SHARD, self.now).unwrap().1);
        let verb = id.map_or(RequestKind::Query, RequestKind::Command);
        let request = EntityRequest { to, caller, verb, tag, body, trace: Trace::default() };
        self.executor.input(ExecutorInput::Request { ticket: self.now.0, request });
        for _ in 0..200 {
            self.now = self.now + Duration::from_millis(1);
            self.memory.advance();
            self.executor.step(&mut self.memory.seat(0), self.now);
            while let Some(output) = self.executor.output() {
                if let ExecutorOutput::Answer { answer, .. } = output {
                    return match answer {
                        ShardResponse::Outcome(outcome) => Ok(outcome),
                        ShardResponse::Failure(failure) => Err(failure.to_string()),
                    };
                }
            }
        }
        Err("the call is not answered".to_owned())
    }

    fn is_at_rest(&self) -> bool {
        false
    }

    fn now(&self) -> Time {
        self.now
    }
}

#[test]
fn an_author_who_loses_followers_keeps_using_the_fan_out() {
    let call = |command: &str| format!("call posts.author {} {command}\n", Id(1_000_000));
    let follower =
        |verb, id: u32| call(&format!(r#"{verb}Follower {{"follower": "{}"}}"#, Id(id.into())));
    let follows: String = (1..=FOLLOWERS_INLINE_MAX + 1).map(|id| follower("Add", id)).collect();
    let publish = call(r#"Publish {"body": "Hi"}"#);
    let script = [follows, publish.clone(), follower("Remove", 1), publish].concat();
    assert_kills(Mutant::FanOutOvertaken, || {
        let transcript = perform(&script, registry(&actors::services())).unwrap();
        assert_eq!(transcript.matches(": Spread {").count(), 2);
    });
}

#[test]
fn the_scan_for_revisits_completes_on_a_cold_store() {
    assert_kills(Mutant::ScanBoundedByClock, || {
        let revisit = Call::command(&HostName("localhost".to_owned()), &Revisit(CrawlId(Id(1))));
        assert_eq!(ColdShard::new().call(revisit).reply(), Some(()));
    });
}

#[test]
fn the_objects_workload_counts_a_part_for_its_own_upload() {
    assert_kills(Mutant::PartCountedForOtherUpload, || {
        let (mut shard, mut chance) = (ColdShard::new(), Rng::of(0, "uploads"));
        let workload =
            &mut *actors::objects::workload::workload(&mut chance, &SettingValues::default());
        // Executes the client's next command with this tag. Those before it get lost.
        let mut execute = |workload: &mut dyn Workload, client, tag| {
            for _ in 0..1_000 {
                let call = workload.next(client, &mut chance).unwrap();
                if call.tag == tag {
                    return shard.call(call);
                }
                workload.learn(client, &CallOutcome::Unknown).unwrap();
            }
            panic!("the workload does not send command {tag}");
        };
        let second_upload = execute(workload, 1, BeginUpload::TAG);
        for tag in [BeginUpload::TAG, TakeOver::TAG] {
            let done = execute(workload, 0, tag);
            workload.learn(0, &done).unwrap();
        }
        let part = execute(workload, 0, AppendPart::TAG);
        workload.learn(1, &second_upload).unwrap();
        workload.learn(0, &part).unwrap();
        workload.check(&mut SettledWorld::of(&mut shard)).unwrap();
    });
}

#[test]
fn a_simulated_shard_has_no_leader_while_only_a_deposed_executor_runs() {
    let mut shard = SimulatedShard::new(0, 0);
    let [deposed, newest] = [(); 2].map(|()| shard.begin(setup(), 0));
    assert!(shard.is_led(BEGINNING));
    shard.crash(newest);
    assert_eq!(shard.newest(), Some(deposed));
    assert!(!shard.is_led(BEGINNING));
}
