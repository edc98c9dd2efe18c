//! An entity whose handlers crash and hang on demand.

use std::hint::black_box;
use std::process;
use std::thread::sleep;
use std::time::Duration;

use roost::prelude::*;

#[data]
#[derive(Default)]
struct Robot {
    count: u64,
}

/// A command that increments a counter, unless it crashes or hangs first.
#[data]
#[derive(Copy)]
enum Act {
    Count,
    Overflow,
    Abort,
    Exit,
    Hang,
    /// Takes ten seconds, with yield points.
    Work,
}

/// Sets a timer that acts in a second, and one that counts in an hour.
#[data]
struct Later {
    act: Act,
}

/// Sends a message that aborts to this many robots, from 1 on.
#[data]
struct Infect(u64);

#[data]
struct Ask {
    act: Act,
}

#[actor("robot", key = u64)]
impl Robot {
    #[command(1)]
    fn act(&mut self, act: Act, cx: &mut Context<'_, Self>) -> u64 {
        perform(act, cx);
        self.count += 1;
        self.count
    }

    #[command(2)]
    fn later(&mut self, later: Later, cx: &mut Context<'_, Self>) {
        self.count += 100;
        cx.wake_at(cx.now() + Duration::from_secs(1), &later.act);
        cx.wake_at(cx.now() + Duration::from_hours(1), &Act::Count);
    }

    #[command(3)]
    fn infect(&mut self, infect: Infect, cx: &mut Context<'_, Self>) {
        let Infect(count) = infect;
        cx.send_many(1..=count, &Act::Abort);
    }

    #[query(1)]
    fn ask(&self, ask: Ask, cx: &Context<'_, Self>) -> u64 {
        perform(ask.act, cx);
        self.count
    }
}

fn perform(act: Act, cx: &Context<'_, Robot>) {
    const FOREVER: Duration = Duration::MAX;
    const WORK_STEP: Duration = Duration::from_millis(100);
    match act {
        Act::Count => {}
        Act::Overflow => _ = black_box(recurse(u64::MAX)),
        Act::Abort => process::abort(),
        Act::Exit => process::exit(3),
        Act::Hang => sleep(FOREVER),
        Act::Work => (0..100).for_each(|_| {
            sleep(WORK_STEP);
            cx.yield_point();
        }),
    }
}

fn recurse(depth: u64) -> u64 {
    if depth == 0 { 0 } else { black_box(recurse(black_box(depth - 1))) + 1 }
}

pub(crate) fn service() -> Service {
    Service::new("robots").entity::<Robot>()
}
