//! Load generation: clients that send prepared requests, their schedules, and their latencies.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

use axum::http::Method;
use bytes::Bytes;
use futures::future::try_join_all;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::operator::ServedError;
use crate::served::connection::HttpLoadConnection;

#[derive(Clone, Default)]
pub(super) struct PreparedRequest {
    pub method: Method,
    pub path: String,
    pub token: String,
    pub body: String,
}

impl PreparedRequest {
    pub(super) fn get(path: &str, query: &str, token: &str) -> Self {
        let query: String = form_urlencoded::byte_serialize(query.as_bytes()).collect();
        Self { path: format!("{path}q={query}"), token: token.to_owned(), ..Self::default() }
    }

    async fn send(&self, http: &mut HttpLoadConnection) -> Result<Bytes, ServedError> {
        match http.exchange(self.method.clone(), &self.path, &self.token, self.body.clone()).await {
            Ok((status, body)) if status.is_success() => Ok(body),
            Ok((_, body)) => Err(ServedError::Other(format!(
                "{}: {}",
                self.path,
                String::from_utf8_lossy(&body)
            ))),
            Err(code) => Err(ServedError::Other(format!("{}: {code}", self.path))),
        }
    }
}

fn connections(urls: &[String], count: usize) -> impl Iterator<Item = HttpLoadConnection> {
    urls.iter().cycle().take(count).map(|it| HttpLoadConnection::new(it, ""))
}

/// Sends each request once, and returns the answers in order.
pub(super) async fn all(
    urls: &[String],
    in_flight: usize,
    requests: &[PreparedRequest],
) -> Result<Vec<Bytes>, ServedError> {
    let next = AtomicUsize::new(0);
    let client = async |mut http: HttpLoadConnection| {
        let mut answers = Vec::new();
        while let Some((at, request)) =
            Some(next.fetch_add(1, Relaxed)).and_then(|it| Some(it).zip(requests.get(it)))
        {
            answers.push((at, request.send(&mut http).await?));
        }
        Ok::<_, ServedError>(answers)
    };
    let mut answers = try_join_all(connections(urls, in_flight).map(client)).await?.concat();
    answers.sort_by_key(|it| it.0);
    Ok(answers.into_iter().map(|it| it.1).collect())
}

/// Sends the requests in turn for some time, at a rate or as fast as they are answered. A second of warm-up comes first.
pub(super) async fn during(
    (urls, in_flight): (&[String], usize),
    (rate, time): (Option<u64>, Duration),
    requests: &[PreparedRequest],
) -> Result<Latencies, ServedError> {
    let (pace, next) =
        (Arc::new(SendSchedule::new(rate, Duration::from_secs(1), time)), AtomicUsize::new(0));
    let client = async |mut http: HttpLoadConnection| {
        let mut latencies = Latencies::default();
        while let Some(due) = pace.due().await {
            requests[next.fetch_add(1, Relaxed) % requests.len()].send(&mut http).await?;
            if pace.counts(due, Instant::now()) {
                latencies.push(due.elapsed());
            }
        }
        Ok::<_, ServedError>(latencies)
    };
    let mut all = Latencies::default();
    for latencies in try_join_all(connections(urls, in_flight).map(client)).await? {
        all.join(latencies);
    }
    Ok(all)
}

/// How long overdue commands are still sent after the end of the run.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);

/// Schedule of commands. With a rate, latency counts from the due time, however late the command is
/// sent.
#[derive(Debug)]
pub struct SendSchedule {
    begin: Instant,
    warm_up: Duration,
    /// Commands per second; without it one is due whenever a client is free.
    rate: Option<u64>,
    /// The number of the next command.
    next: AtomicU64,
    /// Nanoseconds from the start after which nothing is due.
    end: AtomicU64,
    /// Whether the time for overdue commands has run out.
    is_over: AtomicBool,
}

impl SendSchedule {
    /// Schedules `rate` commands per second from now on: for `warm_up`, and then for `measured`.
    pub fn new(rate: Option<u64>, warm_up: Duration, measured: Duration) -> Self {
        Self {
            begin: Instant::now(),
            warm_up,
            rate,
            next: AtomicU64::new(0),
            end: AtomicU64::new(nanos(warm_up + measured)),
            is_over: AtomicBool::new(false),
        }
    }

    /// Schedules commands until [`SendSchedule::stop`].
    pub(super) fn until_stopped(rate: Option<u64>, warm_up: Duration) -> Self {
        Self { end: AtomicU64::new(u64::MAX), ..Self::new(rate, warm_up, Duration::ZERO) }
    }

    /// Waits until the next command is due, and returns its due time: long ago if all clients were busy.
    /// `None` after the last one.
    pub async fn due(&self) -> Option<Instant> {
        if self.is_over.load(Relaxed) {
            return None;
        }
        let end = || self.measured().end;
        let Some(rate) = self.rate else {
            let now = Instant::now();
            return (now < end()).then_some(now);
        };
        let due = self.due_at(self.next.fetch_add(1, Relaxed), rate);
        // A timer takes a lock that all threads share, even if it has expired.
        if due < end() && Instant::now() < due {
            sleep_until(due).await;
        }
        // The schedule may have been stopped meanwhile.
        (due < end()).then_some(due)
    }

    pub fn measured(&self) -> Range<Instant> {
        let end = Duration::from_nanos(self.end.load(Relaxed));
        self.begin + self.warm_up..self.begin + end
    }

    /// Whether a command is measured: with a rate if it was due in the window, whenever it ended; without one if it
    /// ended in it.
    pub fn counts(&self, due: Instant, ended: Instant) -> bool {
        self.measured().contains(if self.rate.is_some() { &due } else { &ended })
    }

    /// Ends the schedule. Commands that were already due are still sent.
    pub fn stop(&self) {
        self.end.fetch_min(nanos(self.begin.elapsed()), Relaxed);
    }

    /// Waits for the clients, which get a bounded time to send all overdue commands. Returns what each
    /// has seen.
    pub async fn join<T: 'static>(&self, mut clients: JoinSet<T>) -> Vec<T> {
        let (deadline, mut all) = (Instant::now() + DRAIN_TIMEOUT, Vec::new());
        while let Ok(Some(one)) = timeout_at(deadline, clients.join_next()).await {
            all.push(one.expect("a panic has been told already"));
        }
        self.is_over.store(true, Relaxed);
        all.extend(clients.join_all().await);
        all
    }

    /// Due times of measured commands that no client was free to send.
    pub fn missed(&self) -> impl Iterator<Item = Instant> {
        let (first, measured) = (self.next.load(Relaxed), self.measured());
        let dues = move |rate| (first..).map(move |number| self.due_at(number, rate));
        let dues = self.rate.into_iter().flat_map(dues);
        let dues = dues.take_while(move |due| *due < measured.end);
        dues.filter(move |due| *due >= measured.start)
    }

    fn due_at(&self, number: u64, rate: u64) -> Instant {
        let nanos = u128::from(number) * 1_000_000_000 / u128::from(rate);
        self.begin + Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Samples of latency.
#[derive(Clone, Debug, Default)]
pub struct Latencies(Vec<Duration>);

impl Latencies {
    pub fn push(&mut self, took: Duration) {
        self.0.push(took);
    }

    /// Adds the samples of `other`.
    pub(super) fn join(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub(super) fn len(&self) -> u64 {
        self.0.len() as u64
    }

    /// Sorts the samples, for quantiles.
    pub fn sorted(mut self) -> SortedLatencies {
        self.0.sort_unstable();
        SortedLatencies(self.0)
    }
}

/// Samples of latency in ascending order.
#[derive(Clone, Debug)]
pub struct SortedLatencies(Vec<Duration>);

impl SortedLatencies {
    /// A quantile, given per mille, in milliseconds; 0 without samples.
    pub fn ms(&self, per_mille: usize) -> f64 {
        let at = (self.0.len() * per_mille).div_ceil(1_000).saturating_sub(1);
        self.0.get(at).map_or(0.0, |it| it.as_secs_f64() * 1e3)
    }
}
