//! Clients that send prepared requests over HTTP/1.1.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use axum::http::Method;
use bytes::Bytes;
use futures::future::try_join_all;
use tokio::time::Instant;

use crate::served::ServedError;
use crate::served::http::HttpLoadConnection;
use crate::served::latency::Latencies;
use crate::served::pace::SendSchedule;

/// A request.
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

/// Sends each request once, and yields the answers in order.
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
