//! Export to another OTLP receiver, over HTTP with Protobuf. The store is the queue: a receiver that was away gets all
//! that has not expired meanwhile, at least once.

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, HeaderValue, Method, Request, Uri};
use bytes::Bytes;
use entity::Backoff;
use otlp::Signal;
use outbound::WebClient;
use tokio::time::sleep;

use crate::recorder::Recorder;

/// Pause when all is exported, and after the first failure.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// Longest pause after failures.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// How long the receiver is waited for: the default of OpenTelemetry's exporters.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Stored batches are joined up to this many bytes.
const REQUEST_BYTES: usize = 1 << 20;

/// Longest response, in bytes.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;

/// The file in a store's folder with the ordinal of the next record to export.
const CURSOR_FILE: &str = "exported";

/// Where records are exported.
#[derive(Clone, Debug)]
pub(crate) struct Receiver {
    url: String,
    headers: HeaderMap,
}

impl Receiver {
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
        for (name, value) in headers {
            let header = name.parse::<axum::http::HeaderName>().ok().zip(value.parse().ok());
            all.extend([
                header.ok_or_else(|| format!("export_headers: {name:?} is no valid header"))?
            ]);
        }
        Ok(Some(Self { url: url.trim_end_matches('/').to_owned(), headers: all }))
    }

    /// Yields how many records the receiver has refused for good, or why they are to be sent again.
    async fn send(
        &self,
        web: &WebClient,
        signal: Signal,
        batch: Vec<u8>,
        count: u64,
    ) -> Result<u64, String> {
        let request = Request::builder().method(Method::POST).uri(format!(
            "{}/v1/{}",
            self.url,
            signal.name()
        ));
        let mut request = request.body(Bytes::from(batch)).map_err(|it| it.to_string())?;
        request.headers_mut().clone_from(&self.headers);
        let response =
            web.fetch(request, RESPONSE_BYTES_MAX, TIMEOUT).await.map_err(|it| it.to_string())?;
        match response.status().as_u16() {
            200..300 => Ok(Signal::rejected(response.body()).min(count)),
            400 | 413 | 422 => Ok(count),
            // Also a wrong token or path: the operator can mend those.
            status => Err(format!("status {status}")),
        }
    }
}

/// Exports one signal until the node ends.
pub(crate) async fn run(
    recorder: Arc<Recorder>,
    signal: Signal,
    receiver: Receiver,
    web: WebClient,
) {
    let path = recorder.store(signal).folder().join(CURSOR_FILE);
    let save = |cursor: u64| {
        let path = path.clone();
        // Without the file a restart loses its place, and no more: export goes on when the disk is full.
        recorder.blocking(move |it| {
            let folder = it.store(signal).folder();
            drop(fs::create_dir_all(folder).and_then(|()| fs::write(path, cursor.to_string())));
        })
    };
    // A new receiver gets what comes from now on.
    let (saved, end) = (fs::read_to_string(&path).ok(), recorder.store(signal).end());
    let mut cursor = saved.and_then(|it| it.parse().ok()).map_or(end, |it| end.min(it));
    let mut retries = 0;
    save(cursor).await;
    loop {
        if cursor == recorder.store(signal).end() {
            sleep(PAUSE_MIN).await;
            continue;
        }
        let exported = async {
            let read = move |it: &Recorder| it.store(signal).read(cursor, REQUEST_BYTES);
            let (batch, count, end) = recorder.blocking(read).await.map_err(|it| it.to_string())?;
            let refused =
                if count > 0 { receiver.send(&web, signal, batch, count).await? } else { 0 };
            recorder.count_dropped(signal, "export_refused", refused);
            recorder.count_dropped(signal, "export_expired", (end - cursor).saturating_sub(count));
            save(end).await;
            Ok::<_, String>(end)
        };
        match exported.await {
            Ok(end) => (cursor, retries) = (end, 0),
            Err(error) => {
                if retries == 0 {
                    tracing::warn!(signal = signal.name(), error, "OTLP export failed; retrying");
                }
                sleep(Backoff::new(PAUSE_MIN, PAUSE_MAX).delay(retries)).await;
                retries += 1;
            }
        }
    }
}
