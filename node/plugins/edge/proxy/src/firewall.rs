//! Web application firewall of routes, and its audit log.
//!
//! A route that blocks holds a request back until the verdict. One that detects forwards it untouched, and inspects a
//! copy in the background.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::header::{CONTENT_ENCODING, CONTENT_TYPE, HOST};
use axum::http::{HeaderMap, Method, Uri, Version};
use cluster::trace::Trace;
use config::SettingError;
use edge::upstreams::api::{WafMode, WafRule};
use entity::{Problem, ProblemClass, Time};
use futures::StreamExt;
use gateway::adapter::AdapterRequest;
use gateway::part::Mount;
use gateway::problem::{BODY_INCOMPLETE, BODY_TOO_LARGE, OVERLOADED, UNSUPPORTED_MEDIA_TYPE};
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use prometheus::{IntCounterVec, Opts};
use schemars::JsonSchema;
use serde::Serialize;
use tasks::Shared;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout, timeout_at};

use crate::plugin::GATEWAY;
use crate::routes::CompiledProxyRoute;
use crate::spool::{Spool, SpoolSpace};
use crate::waf::{BODY_BYTES_MAX, BodyExcerpt, RuleSetFinding, WafExemptions, WafRuleSet};

/// Longest form with its files on a route that blocks, in bytes. It waits on the disk for its verdict.
const UPLOAD_BYTES_MAX: usize = 1 << 30;

/// Most forwarded requests that wait for their inspection. Further ones are only counted.
const BACKLOG_MAX: usize = 256;

/// A waiting request takes one more place for this many bytes of its body, which bounds the backlog to 32 MiB.
const PLACE_BYTES: usize = 128 * 1024;

/// Findings that the console shows.
const FINDINGS_MAX: usize = 20;

/// Characters of the path of a finding.
const PATH_CHARS_MAX: usize = 200;

const BLOCKED: ProblemClass = ProblemClass { status: 403, code: "waf_blocked" };
const UNAVAILABLE: ProblemClass = ProblemClass { status: 503, code: "waf_unavailable" };

/// The firewall of a node.
#[derive(Clone)]
pub(crate) struct Firewall {
    rules: Option<Arc<WafRuleSet>>,
    /// One inspection for each processor.
    threads: Arc<Semaphore>,
    backlog: Arc<Semaphore>,
    /// Inspections of the backlog queue here first, so that routes that block do not wait behind all of them.
    background: Arc<Semaphore>,
    space: Arc<SpoolSpace>,
    matches: IntCounterVec,
    skipped: IntCounterVec,
    findings: Arc<Shared<VecDeque<WafFinding>>>,
}

/// The head of a request as the client sent it, with the rules that apply.
struct PendingInspection {
    rules: Arc<WafRuleSet>,
    rule: WafRule,
    upstream: String,
    at: Time,
    trace: Trace,
    client: IpAddr,
    method: Method,
    uri: Uri,
    version: Version,
    headers: HeaderMap,
}

/// A body that passes unchanged. Its excerpt is sent on when it is complete, and dropped when it is too long.
struct InspectedBody {
    body: Body,
    copy: Option<(BodyExcerpt, oneshot::Sender<BodyExcerpt>)>,
}

/// A request that counts as an attack.
#[derive(Clone, JsonSchema, Serialize)]
pub(crate) struct WafFinding {
    at: Time,
    upstream: String,
    client: String,
    /// Without the query string.
    path: String,
    /// The numbers of the rules that have matched.
    rules: Vec<u32>,
    is_blocked: bool,
}

/// Loads the rules of the settings, if they name any.
pub(crate) fn load_rules(folder: &Path) -> Result<Option<Arc<WafRuleSet>>, SettingError> {
    let rules = (!folder.as_os_str().is_empty()).then(|| WafRuleSet::load(folder).map(Arc::new));
    rules.transpose().map_err(|error| GATEWAY.refuse(format_args!("waf_rules: {error}")))
}

impl Firewall {
    pub(crate) fn new(rules: Option<Arc<WafRuleSet>>, node: &Mount<'_>) -> Self {
        let counter = |name: &str, help: &str, labels: &[&str]| {
            let counter = IntCounterVec::new(Opts::new(name, help), labels).expect("sound names");
            node.gateway.metrics.add(counter.clone());
            counter
        };
        let processors = node.gateway.driver.ports.hashes_max;
        Self {
            rules,
            threads: Arc::new(Semaphore::new(processors)),
            backlog: Arc::new(Semaphore::new(BACKLOG_MAX)),
            background: Arc::new(Semaphore::new(processors)),
            space: Arc::new(SpoolSpace::new(node.config)),
            matches: counter(
                "roost_waf_matches_total",
                "Rules that have matched in attacks.",
                &["upstream", "rule"],
            ),
            skipped: counter(
                "roost_waf_skipped_total",
                "Requests in mode detect that were not inspected: the firewall was busy or had no rules.",
                &["upstream"],
            ),
            findings: Arc::default(),
        }
    }

    pub(crate) fn findings(&self) -> Vec<WafFinding> {
        self.findings.with(|it| it.iter().cloned().collect())
    }

    /// Inspects a request, and gives its body back.
    pub(crate) async fn inspect(
        &self,
        route: &CompiledProxyRoute,
        rule: &WafRule,
        request: &mut AdapterRequest,
        body: Body,
    ) -> Result<Body, Problem> {
        let (head, upstream) = (&request.head, &route.backend.upstream);
        let Some(rules) = self.rules.clone() else {
            return self.without_rules(rule, &upstream.name).map(|()| body);
        };
        let mut headers = head.headers.clone();
        // In HTTP/2 the host is not a header.
        if let Some(host) = request.peer.host.as_deref().and_then(|it| it.parse().ok()) {
            headers.insert(HOST, host);
        }
        let excerpt = excerpt_for(&headers);
        let inspection = PendingInspection {
            rules,
            rule: rule.clone(),
            upstream: upstream.name.clone(),
            at: request.gateway.client.now(),
            trace: request.arrival.trace,
            client: request.peer.address,
            method: head.method.clone(),
            uri: head.uri.clone(),
            version: head.version,
            headers,
        };
        if rule.mode == WafMode::Detect {
            let (sender, receiver) = oneshot::channel();
            let detecting = self.clone().detect(inspection, receiver);
            request.gateway.client.supervisor().spawn("proxy.firewall", detecting);
            let copy = excerpt.ok().flatten().filter(|_| !body.is_end_stream()).zip(Some(sender));
            return Ok(Body::new(InspectedBody { body, copy }));
        }

        let (mut excerpt, began) = (excerpt?, Instant::now());
        let pause_max = Duration::from_secs(upstream.timeout_seconds.into());
        let body = match &mut excerpt {
            Some(excerpt) => self.hold(inspection.client, body, excerpt, pause_max).await?,
            None => body,
        };
        // The time of the upload is the client's.
        request.arrival.deadline += began.elapsed();
        let waiting = timeout_at(request.arrival.deadline, self.thread()).await;
        let thread = waiting.map_err(|_late| OVERLOADED.because("The firewall is busy."))?;
        if self.is_attack(inspection, excerpt, thread).await {
            return Err(BLOCKED.because("The firewall has refused this request. Report its id."));
        }
        Ok(body)
    }

    /// Refuses a request of a route that blocks, and lets others pass. It warns once for each upstream.
    fn without_rules(&self, rule: &WafRule, upstream: &str) -> Result<(), Problem> {
        if rule.mode == WafMode::Block {
            return Err(
                UNAVAILABLE.because("This route has a firewall, and the node has no rules.")
            );
        }
        let skipped = self.skipped.with_label_values(&[upstream]);
        if skipped.get() == 0 {
            tracing::warn!(upstream, "firewall inspects nothing: set waf_rules in [gateway]");
        }
        skipped.inc();
        Ok(())
    }

    /// Inspects a forwarded request once its body has passed. Without an excerpt it inspects the head alone.
    async fn detect(self, inspection: PendingInspection, excerpt: oneshot::Receiver<BodyExcerpt>) {
        let excerpt = excerpt.await.ok();
        let places = 1 + excerpt.as_ref().map_or(0, |it| it.bytes().len()) / PLACE_BYTES;
        let places = u32::try_from(places).expect("an excerpt has a limit");
        let Ok(_held) = self.backlog.try_acquire_many(places) else {
            self.skipped.with_label_values(&[&inspection.upstream]).inc();
            return;
        };
        let _turn = self.background.acquire().await;
        self.is_attack(inspection, excerpt, self.thread().await).await;
    }

    /// Reads a whole body for as long as it flows, and returns the same bytes for the server.
    async fn hold(
        &self,
        client: IpAddr,
        body: Body,
        excerpt: &mut BodyExcerpt,
        pause_max: Duration,
    ) -> Result<Body, Problem> {
        let broken = || BODY_INCOMPLETE.because("The body has stalled or broken off.");
        let is_oversized = body.size_hint().lower() > UPLOAD_BYTES_MAX as u64;
        let (mut pieces, mut spool) =
            (body.into_data_stream(), Spool::new(Arc::clone(&self.space), client));
        while !is_oversized && !excerpt.is_too_long() && spool.length_bytes() <= UPLOAD_BYTES_MAX {
            let piece = match timeout(pause_max, pieces.next()).await {
                Ok(Some(Ok(piece))) => piece,
                Ok(None) => return Ok(spool.into_body()),
                Ok(Some(Err(_))) | Err(_) => return Err(broken()),
            };
            excerpt.push(&piece);
            spool = spool.append(&piece).await.map_err(|error| {
                tracing::warn!(%error, "firewall cannot buffer an upload");
                OVERLOADED.because("The firewall has no room for this upload. Try again later.")
            })?;
        }
        Err(BODY_TOO_LARGE.because(format!(
            "This route takes {BODY_BYTES_MAX} bytes, or {UPLOAD_BYTES_MAX} with the files of a form."
        )))
    }

    async fn thread(&self) -> OwnedSemaphorePermit {
        Arc::clone(&self.threads).acquire_owned().await.expect("it is never closed")
    }

    /// Evaluates the rules, and writes an attack to the audit log.
    async fn is_attack(
        &self,
        it: PendingInspection,
        excerpt: Option<BodyExcerpt>,
        thread: OwnedSemaphorePermit,
    ) -> bool {
        let inspecting = spawn_blocking(move || {
            let finding = it.run(excerpt.as_ref());
            drop(thread);
            (it, finding)
        });
        // An inspection does not panic, but it is cancelled when the node ends.
        let Ok((it, RuleSetFinding { is_attack, rules })) = inspecting.await else { return true };
        if is_attack {
            self.audit(it, rules);
        }
        is_attack
    }

    fn audit(&self, inspection: PendingInspection, rules: Vec<u32>) {
        let PendingInspection { rule, upstream, at, trace, client, method, uri, .. } = inspection;
        let (client, is_blocked) = (client.to_string(), rule.mode == WafMode::Block);
        let path: String = uri.path().chars().take(PATH_CHARS_MAX).collect();
        tracing::warn!(upstream, client, %method, path, ?rules, is_blocked, %trace, "waf");
        for rule in &rules {
            self.matches.with_label_values(&[&upstream, &rule.to_string()]).inc();
        }
        self.findings.with(|all| {
            all.drain(..(all.len() + 1).saturating_sub(FINDINGS_MAX));
            all.push_back(WafFinding { at, upstream, client, path, rules, is_blocked });
        });
    }
}

impl PendingInspection {
    fn run(&self, excerpt: Option<&BodyExcerpt>) -> RuleSetFinding {
        let request = crate::waf::WafRequest {
            client: self.client,
            method: self.method.as_str(),
            target: self.uri.path_and_query().map_or("/", |it| it.as_str()),
            version: &format!("{:?}", self.version),
            headers: &self.headers,
            body: excerpt.map(BodyExcerpt::bytes),
        };
        let WafRule { free_text, rules_off, .. } = &self.rule;
        self.rules.inspect(&request, &WafExemptions { free_text, rules_off })
    }
}

impl HttpBody for InspectedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx)).transpose()?;
        let piece = frame.as_ref().and_then(Frame::data_ref);
        if let (Some(piece), Some((excerpt, _))) = (piece, &mut self.copy) {
            excerpt.push(piece);
        }
        let has_ended = piece.is_none() || self.body.is_end_stream();
        if let Some((excerpt, sender)) = self.copy.take_if(|it| has_ended || it.0.is_too_long())
            && !excerpt.is_too_long()
        {
            // The receiver is gone while the node shuts down.
            sender.send(excerpt).ok();
        }
        Poll::Ready(frame.map(Ok))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Begins the excerpt of a body, if its type is inspected. One that should be and cannot be is an error.
fn excerpt_for(headers: &HeaderMap) -> Result<Option<BodyExcerpt>, Problem> {
    let mut types = headers.get_all(CONTENT_TYPE).iter();
    let first = types.next().and_then(|it| it.to_str().ok());
    if !crate::waf::inspects_body(first) && types.next().is_none() {
        return Ok(None);
    }
    if headers.contains_key(CONTENT_ENCODING) {
        return Err(UNSUPPORTED_MEDIA_TYPE.because("This route takes no compressed body."));
    }
    Ok(Some(BodyExcerpt::new(first.unwrap_or_default())))
}
