//! All workloads by name, and which of them a seed draws.

use actors::chat::api::LargeAboveMembers;
use actors::objects::api::UploadMinutes;
use actors::posts::api::{PublicFeed, PullAboveFollowers};
use actors::videos::api::ReportMinutes;
use entity::Kind;
use entity::registry::Registry;
use entity::sealing::Sealer;
use entity::service::registry as registry_of;
use entity::setting::SettingValues;
use workload::Workload;

use super::WorkloadDriver;
use super::bank::{BankAccount, BankWorkload};
use super::counter::{CounterEntity, CounterWorkload};
use super::letters::{DeadLetterWorkload, LetterReceiver, LetterSender};
use super::order::{OrderingPeer, OrderingWorkload};
use super::register::{RegisterEntity, RegisterWorkload};
use super::wakes::{Alarm, AlarmWorkload};
use crate::chance::{Probability, Rng};
use crate::scenario::Scenario;

/// The workloads that a seed draws from the stream of its plan. The list is closed: one more would shift all that is
/// drawn behind it, and so change what every seed means. Services that came later have streams of their own.
pub const FIRST: [&str; 9] =
    ["accounts", "bank", "counter", "feeds", "follows", "letters", "posts", "register", "wakes"];

/// Probability that a seed includes the workload of a later service.
const LATER: Probability = Probability(100_000);

/// The properties of a world that workloads need.
#[derive(Clone, Copy, Debug)]
pub struct WorldShape {
    /// How many shards it has.
    pub shards: u32,
    /// Above how many followers posts are pulled.
    pub pull_above_followers: u64,
    /// Whether the public feed is on.
    pub has_public_feed: bool,
}

/// Every workload there is, in the order in which they run.
pub fn names() -> Vec<&'static str> {
    FIRST.into_iter().chain(later()).chain(["order"]).collect()
}

fn later() -> impl Iterator<Item = &'static str> {
    actors::workloads().into_iter().map(|it| it.name).filter(|it| !FIRST.contains(it))
}

/// The workloads of a seed: some of `first`, drawn from the stream of its plan, and some of later services.
pub fn draw(seed: u64, chance: &mut Rng, first: &[&'static str]) -> Vec<&'static str> {
    let one = *chance.pick(first);
    let others = first.iter().filter(|it| **it != one && chance.hits(Probability(200_000)));
    let mut drawn: Vec<_> = std::iter::once(one).chain(others.copied()).collect();
    drawn.extend(later().filter(|it| Rng::of(seed, &format!("whether {it} runs")).hits(LATER)));
    drawn
}

/// Every entity that a workload uses, with posts of authors above the shape's threshold of
/// followers pulled.
///
/// # Panics
///
/// When the number is outside of its range.
pub fn registry(shape: &WorldShape) -> Registry {
    let mut registry = registry_of(&actors::services());
    registry.add::<CounterEntity>();
    registry.add::<BankAccount>();
    registry.add::<RegisterEntity>();
    registry.add::<LetterSender>();
    registry.add::<LetterReceiver>();
    registry.add::<Alarm>();
    registry.add::<OrderingPeer>();
    registry.add::<cluster::meta::MetaEntity>();
    registry.settings = settings(shape);
    registry.settings.sealer = Sealer::new(&[[1; 32]]);
    registry
}

/// Whether messages to a kind may become dead letters. The workload `letters` counts its own.
pub fn allows_dead_letters(kind: u16) -> bool {
    kind == LetterReceiver::TAG
}

/// Longer than the clients run.
const TIMEOUT_MINUTES: u64 = 10;

fn settings(shape: &WorldShape) -> SettingValues {
    let mut settings = SettingValues::default();
    let set = settings.set::<PullAboveFollowers>(shape.pull_above_followers);
    set.expect("the plan keeps to the range");
    settings.set::<PublicFeed>(shape.has_public_feed.into()).expect("within the range");
    // So that some conversations become large.
    settings.set::<LargeAboveMembers>(4).expect("within the range");
    // Simulations end when no wake-up is left.
    settings.set::<UploadMinutes>(TIMEOUT_MINUTES).expect("within the range");
    settings.set::<ReportMinutes>(TIMEOUT_MINUTES).expect("within the range");
    settings
}

/// Workloads by their names.
pub fn crews(
    seed: u64,
    names: &[&'static str],
    shape: &WorldShape,
    scenario: &Scenario,
) -> Vec<WorkloadDriver> {
    let crew = |name: &&'static str| {
        let mut chance = Rng::of(seed, &format!("shape of {name}"));
        WorkloadDriver::new(name, seed, workload(name, &mut chance, shape)).limited(scenario)
    };
    names.iter().map(crew).collect()
}

fn workload(name: &str, chance: &mut Rng, shape: &WorldShape) -> Box<dyn Workload> {
    match name {
        "bank" => Box::new(BankWorkload::new(chance)),
        "counter" => Box::new(CounterWorkload::new(chance)),
        "letters" => Box::new(DeadLetterWorkload::new(chance, shape.shards)),
        "order" => Box::new(OrderingWorkload),
        "register" => Box::new(RegisterWorkload::new(chance)),
        "wakes" => Box::new(AlarmWorkload::new(chance)),
        _ => {
            let load = actors::workloads().into_iter().find(|it| it.name == name);
            (load.expect("workloads are drawn by their names").make)(chance, &settings(shape))
        }
    }
}
