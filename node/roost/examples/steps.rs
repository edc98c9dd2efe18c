//! The application that `node/tools/bench/workflows/run.mts` measures. Its steps do no work, so their cost is that of roost.

use std::time::Duration;

use roost::prelude::*;

/// How long a start waits for its run. The request timeout cuts it.
const WAIT: Duration = Duration::from_mins(1);

/// The steps of one run.
#[data]
#[derive(Default)]
pub struct Counter {
    count: u64,
}

#[actor("counter", key = String)]
impl Counter {
    /// Adds to the count, and replies with it.
    #[command(1)]
    fn add(&mut self, _: &mut Context, amount: u64) -> u64 {
        self.count += amount;
        self.count
    }
}

/// Returns its input.
#[activity("steps.echo")]
async fn echo(_: &Attempt, number: u64) -> Result<u64, Failure> {
    Ok(number)
}

/// Runs activities in sequence, and returns their number.
#[workflow("activities", key = String)]
async fn run_echoes(wf: &Flow, steps: u32) -> Result<u64, Problem> {
    let mut count = 0;
    for _ in 0..steps {
        count = wf.run(&Echo { number: count + 1 }).await?;
    }
    Ok(count)
}

/// Calls the counter of its own key in sequence, and returns the count.
#[workflow("calls", key = String)]
async fn call_counter(wf: &Flow, steps: u32) -> Result<u64, Problem> {
    let (key, mut count) = (wf.key(), 0);
    for _ in 0..steps {
        count = wf.call(&key, &Add { amount: 1 }).await?;
    }
    Ok(count)
}

/// Sleeps.
#[workflow("sleeper", key = String)]
async fn sleep_long(wf: &Flow, seconds: u32) -> Result<(), Problem> {
    wf.sleep(Duration::from_secs(seconds.into())).await;
    Ok(())
}

/// Makes a run replay its journal.
#[data]
struct Nudge {
    is_last: bool,
}

/// Calls the counter of its own key in sequence, and then takes signals. Returns the number of those before the last.
#[workflow("listener", key = String, signals(1: Nudge))]
async fn take_nudges(wf: &Flow, steps: u32) -> Result<u64, Problem> {
    let (key, mut signals) = (wf.key(), 0);
    for _ in 0..steps {
        wf.call(&key, &Add { amount: 1 }).await?;
    }
    while !wf.signal::<Nudge>().await.is_last {
        signals += 1;
    }
    Ok(signals)
}

fn main() -> std::process::ExitCode {
    let (post, key) = (Method::Post, Of::Path("key"));
    let service = Service::new("steps")
        .entity::<Counter>()
        .activity::<Echo>()
        .workflow::<RunEchoes>()
        .workflow::<CallCounter>()
        .workflow::<SleepLong>()
        .workflow::<TakeNudges>()
        .route(Route::start::<RunEchoes>("/activities/{key}").wait(WAIT).anyone())
        .route(Route::start::<CallCounter>("/calls/{key}").wait(WAIT).anyone())
        .route(Route::start::<SleepLong>("/sleepers/{key}").anyone())
        .route(Route::start::<TakeNudges>("/listeners/{key}").anyone())
        .route(Route::command::<Nudge>(post, "/listeners/{key}/nudges", key).anyone())
        .route(Route::command::<Add>(post, "/counters/{key}", key).anyone());
    roost::App::new("steps").service(service).main()
}
