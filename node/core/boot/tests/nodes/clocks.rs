//! Nodes whose clocks are wrong.

use std::sync::Arc;

use boot::world;
use cluster::request::ShardResponse;
use entity::Time;
use runtime::clock::WallClock;

use super::rig::Nodes;
use super::tally::Add;

/// A clock that is ahead by this many microseconds.
struct Ahead(i64);

impl WallClock for Ahead {
    fn now(&self) -> Time {
        Time(world::now().0.saturating_add_signed(self.0))
    }
}

#[test]
fn commands_are_accepted_with_any_clock() {
    let mut nodes = Nodes::new("clocks");
    nodes.add(10);
    for hours in [0, 1, -1, 24, -24] {
        // These tallies cover all shards.
        for tally in 100..110 {
            let clock = Arc::new(Ahead(hours * 3_600_000_000));
            let answer = nodes.once_by(clock, tally, &Add { n: 1, filler: Vec::new() });
            assert!(matches!(answer, ShardResponse::Outcome(_)), "{hours} hours: {answer:?}");
        }
    }
    for tally in 100..110 {
        assert_eq!(nodes.sum(1, tally), Ok(5));
    }
    nodes.stop_all();
}
