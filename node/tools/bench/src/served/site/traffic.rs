//! Load generators that count failed requests and continue, and their samples.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Builder;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::requests::{SiteCallers, SiteClient, SiteRequestKind};
use crate::served::ServedError;
use crate::served::connection::NO_ANSWER;
use crate::served::files::failed;
use crate::served::load::{Latencies, SendSchedule, SortedLatencies};

/// Error code of a request for which no connection was free.
pub(super) const NOT_SENT: &str = "not_sent";

/// Timeout of a request, except during an overload.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Time from the due time until a client gives up during an overload.
const DEADLINE: Duration = Duration::from_secs(1);

/// Longest wait for a free connection during an overload. A longer queue in the generator would use up the deadline.
const LAG_MAX: Duration = Duration::from_millis(100);

/// Pause of a closed-loop client after a failure.
const BACKOFF: Duration = Duration::from_millis(20);

/// Arrival process of requests. Rates are per second.
#[derive(Clone, Copy)]
pub(super) enum ArrivalProcess {
    /// Each connection sends its next request after the reply.
    Closed,
    /// Requests are due at a fixed rate, and wait for a free connection.
    Open(u64),
    /// Requests are due at a fixed rate, and are abandoned at their deadline.
    Overload(u64),
}

#[derive(Clone, Copy)]
pub(super) struct TrafficGenerator {
    pub(super) work: SiteRequestKind,
    pub(super) connections: u16,
    pub(super) arrivals: ArrivalProcess,
}

pub(super) struct RequestSample {
    pub(super) due: Instant,
    pub(super) took: Duration,
    pub(super) error: Option<String>,
}

/// All samples of a generator, including those of the warm-up.
pub(super) struct TrafficSamples {
    pub(super) all: Vec<RequestSample>,
    window: Range<Instant>,
}

impl TrafficGenerator {
    /// Sends requests from now until the end of the measured window.
    pub(super) async fn run(
        self,
        callers: &Arc<SiteCallers>,
        window: Range<Instant>,
    ) -> TrafficSamples {
        let rate = match self.arrivals {
            ArrivalProcess::Closed => None,
            ArrivalProcess::Open(rate) | ArrivalProcess::Overload(rate) => Some(rate),
        };
        let pace = Arc::new(SendSchedule::new(rate, Duration::ZERO, window.end - Instant::now()));
        let mut clients = JoinSet::new();
        for number in 0..self.connections {
            let client = SiteClient::new(Arc::clone(callers), number.into());
            clients.spawn(self.drive(client, Arc::clone(&pace)));
        }
        sleep_until(window.end).await;
        let mut all: Vec<_> = pace.join(clients).await.into_iter().flatten().collect();
        all.extend(pace.missed().map(|due| RequestSample::new(due, Some(NOT_SENT.to_owned()))));
        TrafficSamples { all, window }
    }

    /// Runs on another thread with its own runtime, so that it delays no task of the caller's.
    pub(super) async fn run_isolated(
        self,
        callers: &Arc<SiteCallers>,
        window: Range<Instant>,
    ) -> Result<TrafficSamples, ServedError> {
        let callers = Arc::clone(callers);
        let thread = spawn_blocking(move || -> Result<TrafficSamples, std::io::Error> {
            // On a busy machine one thread gets too little time to offer an overload.
            let threads = if matches!(self.arrivals, ArrivalProcess::Overload(_)) { 6 } else { 1 };
            let runtime =
                Builder::new_multi_thread().worker_threads(threads).enable_all().build()?;
            Ok(runtime.block_on(self.run(&callers, window)))
        });
        Ok(thread.await.map_err(failed)??)
    }

    async fn drive(self, mut client: SiteClient, pace: Arc<SendSchedule>) -> Vec<RequestSample> {
        let mut samples = Vec::new();
        while let Some(due) = pace.due().await {
            let answer = match self.arrivals {
                ArrivalProcess::Closed | ArrivalProcess::Open(_) => {
                    timeout(TIMEOUT, client.send(self.work)).await
                }
                ArrivalProcess::Overload(_) if due.elapsed() > LAG_MAX => {
                    Ok(Err(NOT_SENT.to_owned()))
                }
                ArrivalProcess::Overload(_) => {
                    let answer = timeout_at(due + DEADLINE, client.send(self.work)).await;
                    // A timeout lets a late answer through if both are ready.
                    if due.elapsed() > DEADLINE { Ok(Err(NO_ANSWER.to_owned())) } else { answer }
                }
            };
            let error = answer.unwrap_or_else(|_late| Err(NO_ANSWER.to_owned())).err();
            let must_pause = error.is_some() && matches!(self.arrivals, ArrivalProcess::Closed);
            samples.push(RequestSample::new(due, error));
            if must_pause {
                sleep(BACKOFF).await;
            }
        }
        samples
    }
}

impl RequestSample {
    fn new(due: Instant, error: Option<String>) -> Self {
        Self { due, took: due.elapsed(), error }
    }
}

impl TrafficSamples {
    /// Returns the requests that were due in the measured window.
    pub(super) fn measured(&self) -> impl Iterator<Item = &RequestSample> {
        self.all.iter().filter(|it| self.window.contains(&it.due))
    }

    /// Returns the latencies of the measured requests. Failures are included, since timeouts are the slowest requests.
    pub(super) fn latencies(&self) -> SortedLatencies {
        let mut latencies = Latencies::default();
        for sample in self.measured() {
            latencies.push(sample.took);
        }
        latencies.sorted()
    }

    /// Returns successes per second. A request counts by its part within the window, which may hold only a few.
    pub(super) fn rate(&self) -> f64 {
        let Range { start, end } = self.window;
        let parts = self.all.iter().filter(|it| it.error.is_none()).map(|it| {
            let within = end.min(it.due + it.took).saturating_duration_since(start.max(it.due));
            within.div_duration_f64(it.took)
        });
        parts.sum::<f64>() / (end - start).as_secs_f64()
    }
}
