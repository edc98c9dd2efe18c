//! Tests of admission control, in virtual time.

use futures::future::{join_all, pending};
use tasks::ClockDrift;
use tokio::sync::Semaphore;
use tokio::time::{advance, sleep};

use super::*;

const LONG: Duration = Duration::from_secs(10);

fn scheduler() -> Arc<Scheduler> {
    Scheduler::new(NodeContext::new(1, ClockDrift::default()), Arc::default(), 2)
}

/// Sends 600 requests with a gap between them to a node that does 100 a second. Checks the waits of another caller,
/// and returns how many were refused.
async fn refusals_of_flood(gap: Duration) -> u64 {
    const WORK: Duration = Duration::from_millis(10);
    let (scheduler, core) = (scheduler(), Semaphore::new(1));
    let request = async |account| {
        let work = async || {
            let _core = core.acquire().await;
            // Timers are late, as behind a busy thread.
            advance(WORK).await;
            Ok(())
        };
        let began = Instant::now();
        scheduler
            .run(Flow::Account(Id(account)), Weight::Write, Some(began + LONG), work)
            .await
            .map(|()| began.elapsed())
    };
    let light = async {
        for _ in 0..20 {
            let took = request(2).await.unwrap();
            assert!(took <= 20 * WORK, "{took:?}");
        }
    };
    let began = Instant::now();
    let greedy = async |number: u32| {
        sleep_until(began + gap * number).await;
        request(1).await
    };
    let (flood, ()) = tokio::join!(join_all((0..600).map(greedy)), light);
    let refused = flood.iter().filter(|it| it.as_ref().is_err_and(|it| it.class == OVERLOADED));
    assert_eq!(refused.count() as u64, scheduler.refused.get());
    scheduler.refused.get()
}

#[tokio::test(start_paused = true)]
async fn a_burst_waits_and_a_lasting_overload_is_shed() {
    assert_eq!(refusals_of_flood(Duration::ZERO).await, 0);
    let refused = refusals_of_flood(Duration::from_micros(4_500)).await;
    assert!((100..400).contains(&refused), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn shedding_begins_as_soon_as_clients_give_up() {
    let scheduler = scheduler();
    let request = |number| {
        let run = scheduler.run(
            Flow::Operator,
            Weight::Write,
            Some(Instant::now() + LONG),
            pending::<Result<(), _>>,
        );
        timeout(if number % 2 == 0 { EPOCH } else { 2 * EPOCH }, run)
    };
    let busy_thread = async {
        for _ in 0..100 {
            advance(2 * TICK).await;
        }
    };
    tokio::join!(join_all((0..200).map(request)), busy_thread);
    assert!(scheduler.refused.get() > 50, "{}", scheduler.refused.get());
}

#[tokio::test(start_paused = true)]
async fn a_newcomer_waits_neither_for_long_polls_nor_for_a_caller_that_was_alone() {
    for (accounts, rests) in [(100, true), (1, false)] {
        let scheduler = scheduler();
        let ask = async |account| {
            scheduler.run(Flow::Account(Id(account)), Weight::Write, None, async || Ok(())).await
        };
        ask(0).await.unwrap();
        sleep(LONG).await;
        let slow = async || {
            rests.then(rest);
            sleep(LONG).await;
            Ok(())
        };
        let others = (0..200)
            .map(|it| scheduler.run(Flow::Account(Id(it % accounts)), Weight::Write, None, slow));
        let newcomer = async {
            sleep(TICK).await;
            ask(1_000).await
        };
        tokio::join!(join_all(others), newcomer).1.unwrap();
        assert!(scheduler.waited.get() < 1e-9, "beside {accounts} accounts");
    }
}

#[tokio::test(start_paused = true)]
async fn operations_that_only_wait_all_begin_soon() {
    let (scheduler, began) = (scheduler(), Instant::now());
    let poll = async || {
        sleep(LONG).await;
        Ok(())
    };
    let polls = (0..2_000).map(|it| {
        scheduler.run(Flow::Account(Id(it % 2)), Weight::Write, Some(began + LONG), poll)
    });
    assert!(join_all(polls).await.iter().all(Result::is_ok));
    assert!(began.elapsed() < LONG + EPOCH, "{:?}", began.elapsed());
    assert!(!scheduler.state.with(|it| it.is_regulated));
}

#[tokio::test(start_paused = true)]
async fn a_caller_runs_twice_as_many_reads_as_writes() {
    for (weight, expected) in [(Weight::Write, 6), (Weight::Read, 12)] {
        let (scheduler, begun) = (scheduler(), Cell::new(0));
        let operation = || {
            begun.set(begun.get() + 1);
            pending::<Result<(), _>>()
        };
        let all = (0..20).map(|_| scheduler.run(Flow::Operator, weight, None, operation));
        timeout(TICK / 2, join_all(all)).await.unwrap_err();
        assert_eq!(begun.get(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn bulk_work_gets_a_small_share_and_never_starves() {
    let (scheduler, now) = (scheduler(), Instant::now());
    let bulk = Flow::Bulk(Network::of_client([127, 0, 0, 1].into()));
    for flow in [bulk, Flow::Operator].repeat(100) {
        scheduler.state.with(|it| it.queue.push(flow, (now, Weight::Write, oneshot::channel().0)));
    }
    // Without a window, only this test takes from the queue.
    scheduler.state.with(|it| it.window = 0);
    let turns = (0..90).filter(|_| {
        let (flow, (_, weight, _)) = scheduler.state.with(|it| it.queue.pop(|_| true)).unwrap();
        drop(SchedulerSlot { scheduler: &scheduler, flow, weight, epoch: None, cost: TICK });
        flow == bulk
    });
    let count = turns.count();
    assert!((9..=11).contains(&count), "{count}");
}
