//! Background work of the rate limiter, which runs while requests arrive: it reports to counters, reloads rules, and
//! reports statistics for operators.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::limits::api::{
    CounterSettlement, LimitSingletonId, ListRules, RateLimitCounter, Report, RuleList,
    RuleUsageReports, Settle,
};
use cluster::request::ShardResponse;
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use entity::{Caller, Command, Data, EntityAddress, Key, Kind, Release, Time};
use futures::stream::iter;
use futures::{FutureExt, StreamExt};
use tokio::time::timeout;

use super::RateLimiter;
use super::rules::ActiveRules;

/// Poll interval for due work.
const TICK: Duration = Duration::from_millis(50);

/// Most reports to counters in one tick. Others wait for the next one.
const REPORTS_MAX: usize = 256;

/// How long a counter may take to answer. Until it does again, the node decides alone.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Poll interval for rules that operators have changed, in ticks: a second.
const TICKS_OF_RULES: u64 = 20;

/// Interval of reports to operators, in ticks: five seconds.
const TICKS_OF_FIGURES: u64 = 100;

/// Idle time since the last request after which the background work ends.
const IDLE_MAX: Duration = Duration::from_secs(10);

/// Attempts of a starting node to load the rules, one per second. Later, requests trigger the load.
const FIRST_ATTEMPTS: u32 = 60;

/// The name of this work in the supervisor.
pub(super) const TASKS: &str = "rate-limits";

/// Runs the background work until the limiter is idle.
pub(super) async fn keep(limiter: RateLimiter) {
    let (context, supervisor) =
        (limiter.0.client.router().peers().context(), limiter.0.client.supervisor());
    for tick in 0_u64.. {
        if tick.is_multiple_of(TICKS_OF_RULES) {
            supervisor.spawn(TASKS, follow_rules(limiter.clone()).map(drop));
        }
        if tick.is_multiple_of(TICKS_OF_FIGURES) {
            supervisor.spawn(TASKS, report_to_operators(limiter.clone()));
        }
        let (node, now) = (limiter.0.client.node().router().peers().me().0, limiter.now());
        let reports = limiter.0.table.with(|it| it.reports(node, now, REPORTS_MAX));
        if !reports.is_empty() {
            let limiter = limiter.clone();
            supervisor.spawn(TASKS, async move {
                let settle = |(id, report)| settle(&limiter, id, report);
                iter(reports).for_each_concurrent(None, settle).await;
            });
        }
        let asked_at = Time(limiter.0.asked_at.load(Ordering::Relaxed));
        if now.since(asked_at) > IDLE_MAX && limiter.0.table.with(|it| it.is_settled()) {
            // A request that arrives right now is reported with the next one.
            return limiter.0.is_kept.store(false, Ordering::Relaxed);
        }
        context.sleep(TICK).await;
    }
}

/// Reports this node's usage to a counter, and learns the remaining quota.
async fn settle(limiter: &RateLimiter, id: base::limits::api::CounterId, report: Settle) {
    let asked = limiter.now();
    let answer = command::<RateLimitCounter, _>(limiter, &id, &report).await;
    let now = limiter.now();
    limiter.0.table.with(|table| match answer {
        Some(ShardResponse::Outcome(EncodedOutcome::Reply(bytes))) => {
            match CounterSettlement::decode(&bytes) {
                Ok(settled) => table.settled(id, asked, now, settled),
                // The answer is from a later release.
                Err(_layout) => table.failed(id, now, false),
            }
        }
        Some(ShardResponse::Failure(failure)) => table.failed(id, now, failure.is_without_effect()),
        Some(ShardResponse::Outcome(EncodedOutcome::Refusal(_))) | None => {
            table.failed(id, now, false);
        }
    });
}

/// Loads the rules of operators at startup, so that they apply to the first requests too.
pub(super) async fn learn_rules(limiter: RateLimiter) {
    let context = limiter.0.client.router().peers().context();
    for _ in 0..FIRST_ATTEMPTS {
        if follow_rules(limiter.clone()).await.is_some() {
            return;
        }
        context.sleep(ANSWER_TIMEOUT).await;
    }
}

/// Reloads the rules of operators. On failure it returns `None`, and the previous rules stay in effect.
async fn follow_rules(limiter: RateLimiter) -> Option<()> {
    let cx = limiter.0.client.context();
    let asking = cx.ask_recent_as_caller(LimitSingletonId::ONLY, ListRules {});
    let Ok(Ok(Ok(RuleList { rules }))) = timeout(answer_timeout(&limiter), asking).await else {
        return None;
    };
    let known = limiter.0.rules.with(|it| Arc::clone(it));
    if known.is_outdated(&rules) {
        let changed = ActiveRules::new(
            &limiter.0.settings,
            rules,
            Arc::clone(&known.aliases),
            &limiter.0.requests,
        );
        tracing::info!(rules = changed.iter().count(), "rate limits changed");
        limiter.0.rules.with(|it| *it = Arc::new(changed));
    }
    Some(())
}

/// Reports to operators how often each rule was applied.
async fn report_to_operators(limiter: RateLimiter) {
    let node = limiter.0.client.router().peers().me().0;
    let rules = limiter.0.rules.with(|it| Arc::clone(it));
    for it in rules.iter() {
        let (rule, source, counts) = (it.rule.clone(), it.source, it.counts());
        let report = Report { node, rule, source, counts };
        // A lost report is harmless: the next one replaces it.
        command::<RuleUsageReports, _>(&limiter, &LimitSingletonId::ONLY, &report).await;
    }
}

async fn command<K: Kind, C: Command<Kind = K>>(
    limiter: &RateLimiter,
    key: &K::Key,
    command: &C,
) -> Option<ShardResponse> {
    let to = EntityAddress { kind: K::TAG, key: key.to_bytes() };
    let request = StepRequest { to, tag: C::TAG, body: command.encoded(Release::NEWEST) };
    let asking = limiter.0.client.command(Caller::Anyone, None, request);
    timeout(answer_timeout(limiter), asking).await.ok()
}

fn answer_timeout(limiter: &RateLimiter) -> Duration {
    limiter.0.client.router().peers().context().true_time(ANSWER_TIMEOUT)
}
