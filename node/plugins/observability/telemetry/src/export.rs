//! Export to another OTLP receiver, over HTTP with Protobuf and gzip. The store is the queue: a receiver that was away gets all
//! that has not expired meanwhile, at least once.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use axum::http::header::{CONTENT_ENCODING, CONTENT_TYPE, RETRY_AFTER};
use axum::http::{HeaderMap, HeaderValue, Method, Request, Response, Uri};
use bytes::Bytes;
use entity::Backoff;
use flate2::Compression;
use flate2::write::GzEncoder;
use outbound::{WebClient, retry_after};
use tokio::time::sleep;

use crate::otlp::{OtlpBatch, TelemetrySignal};
use crate::recorder::TelemetryRecorder;

/// Pause when all is exported, and after the first failure.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// Longest pause after failures.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Longest pause that a receiver can request.
const RETRY_AFTER_MAX: Duration = Duration::from_hours(1);

/// Timeout of the receiver: the default of OpenTelemetry's exporters.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Stored batches are joined or split to at most this many bytes, before compression. It is the default limit of nginx.
const REQUEST_BYTES: usize = 1 << 20;

/// Longest response, in bytes.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;

/// The file in a store's folder with the ordinal of the next record to export.
const CURSOR_FILE: &str = "exported";

/// The destination of exported records.
#[derive(Clone, Debug)]
pub(crate) struct ExportTarget {
    url: String,
    headers: HeaderMap,
}

impl ExportTarget {
    /// None without a URL.
    pub(crate) fn new(
        url: &str,
        headers: &BTreeMap<String, String>,
    ) -> Result<Option<Self>, String> {
        if url.is_empty() {
            return if headers.is_empty() {
                Ok(None)
            } else {
                Err("export_headers: needs export_url".into())
            };
        }
        let is_base =
            |it: Uri| matches!(it.scheme_str(), Some("http" | "https")) && it.query().is_none();
        if !url.parse().is_ok_and(is_base) || url.contains(['@', '#']) {
            return Err("export_url: expected a base URL such as http://localhost:4318".into());
        }
        let mut all = HeaderMap::new();
        all.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
        all.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        for (name, value) in headers {
            let header = name.parse::<axum::http::HeaderName>().ok().zip(value.parse().ok());
            all.extend([
                header.ok_or_else(|| format!("export_headers: {name:?} is no valid header"))?
            ]);
        }
        Ok(Some(Self { url: url.trim_end_matches('/').to_owned(), headers: all }))
    }

    async fn send(
        &self,
        web: &WebClient,
        signal: TelemetrySignal,
        body: Bytes,
    ) -> Result<Response<Bytes>, String> {
        let url = format!("{}/v1/{}", self.url, signal.name());
        let request = Request::builder().method(Method::POST).uri(url);
        let mut request = request.body(body).map_err(|it| it.to_string())?;
        request.headers_mut().clone_from(&self.headers);
        web.fetch(request, RESPONSE_BYTES_MAX, TIMEOUT).await.map_err(|it| it.to_string())
    }
}

/// The export of one signal.
struct OtlpExporter {
    recorder: Arc<TelemetryRecorder>,
    signal: TelemetrySignal,
    receiver: ExportTarget,
    web: WebClient,
    /// Only the first failure in a row is logged: each line would be exported, and fail in turn.
    is_failing: bool,
}

impl OtlpExporter {
    /// Exports some records from an ordinal on, and returns the ordinal after them.
    async fn export(&mut self, from: u64) -> io::Result<u64> {
        let signal = self.signal;
        let read = move |it: &TelemetryRecorder| it.store(signal).read(from, REQUEST_BYTES);
        let (batch, total, end) = self.recorder.blocking(read).await?;
        let mut parts = vec![(Bytes::from(batch), total)];
        while let Some((part, count)) = parts.pop().filter(|it| it.1 > 0) {
            if part.len() <= REQUEST_BYTES || count == 1 {
                let response = self.deliver(part.clone()).await?;
                let status = response.status();
                if status.as_u16() != 413 || count == 1 {
                    let refused = if status.is_success() {
                        TelemetrySignal::rejected(response.body()).min(count)
                    } else {
                        count
                    };
                    self.recorder.count_dropped(signal.name(), "export_refused", refused);
                    if refused > 0 {
                        self.warn(&format!("status {status}; {refused} records are dropped"));
                    }
                    self.is_failing = refused > 0;
                    continue;
                }
            }
            let halve = move |_: &TelemetryRecorder| {
                let whole = OtlpBatch::decode_stored(signal, &part).map_err(io::Error::other)?;
                let halves = [count / 2..count, 0..count / 2];
                io::Result::Ok(
                    halves.map(|it| (Bytes::from(whole.slice(&it).encode()), it.end - it.start)),
                )
            };
            parts.extend(self.recorder.blocking(halve).await?);
        }
        self.recorder.count_dropped(
            signal.name(),
            "export_expired",
            (end - from).saturating_sub(total),
        );
        Ok(end)
    }

    /// Sends a batch until the response is final.
    async fn deliver(&mut self, batch: Bytes) -> io::Result<Response<Bytes>> {
        let compress = move |_: &TelemetryRecorder| {
            let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
            gzip.write_all(&batch)?;
            gzip.finish()
        };
        let (body, mut retries) = (Bytes::from(self.recorder.blocking(compress).await?), 0);
        loop {
            let (error, asked) =
                match self.receiver.send(&self.web, self.signal, body.clone()).await {
                    Ok(response) if !is_retried(response.status().as_u16()) => return Ok(response),
                    Ok(response) => {
                        let header =
                            response.headers().get(RETRY_AFTER).and_then(|it| it.to_str().ok());
                        (
                            format!("status {}", response.status()),
                            retry_after(header, self.recorder.client.now()),
                        )
                    }
                    Err(error) => (error, None),
                };
            self.warn(&format!("{error}; retrying"));
            let asked = asked.unwrap_or_default().min(RETRY_AFTER_MAX);
            sleep(Backoff::new(PAUSE_MIN, PAUSE_MAX).delay(retries).max(asked)).await;
            retries += 1;
        }
    }

    fn warn(&mut self, error: &str) {
        if !std::mem::replace(&mut self.is_failing, true) {
            tracing::warn!(signal = self.signal.name(), error, "OTLP export failed");
        }
    }
}

/// The four statuses that OTLP retries, and those of a wrong token or URL: no batch causes them, and the operator can mend them.
fn is_retried(status: u16) -> bool {
    matches!(status, 300..=399 | 401..=405 | 407 | 408 | 429 | 502..=504)
}

/// Exports one signal until the node ends.
pub(crate) async fn run(
    recorder: Arc<TelemetryRecorder>,
    signal: TelemetrySignal,
    receiver: ExportTarget,
    web: WebClient,
) {
    let path = recorder.store(signal).folder().join(CURSOR_FILE);
    let save = |cursor: u64| {
        let path = path.clone();
        // Without the file a restart only loses its position, so export continues when the disk is full.
        recorder.blocking(move |it| {
            let folder = it.store(signal).folder();
            drop(fs::create_dir_all(folder).and_then(|()| fs::write(path, cursor.to_string())));
        })
    };
    // A new receiver gets what comes from now on.
    let (saved, end) = (fs::read_to_string(&path).ok(), recorder.store(signal).end());
    let mut cursor = saved.and_then(|it| it.parse().ok()).map_or(end, |it| end.min(it));
    let mut exporter =
        OtlpExporter { recorder: Arc::clone(&recorder), signal, receiver, web, is_failing: false };
    save(cursor).await;
    loop {
        if cursor == recorder.store(signal).end() {
            sleep(PAUSE_MIN).await;
            continue;
        }
        match exporter.export(cursor).await {
            Ok(end) => {
                cursor = end;
                save(cursor).await;
            }
            Err(error) => {
                exporter.warn(&format!("{error}; retrying"));
                sleep(PAUSE_MAX).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttling_and_wrong_settings_are_retried_but_no_refused_batch() {
        assert_eq!([308, 401, 404, 429, 502, 503, 504].map(is_retried), [true; 7]);
        assert_eq!([200, 400, 413, 500].map(is_retried), [false; 4]);
    }
}
