//! Web application firewall of routes: reads as much of a request as is inspected, and keeps the audit log.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE};
use config::SettingError;
use entity::{Problem, ProblemClass, Time};
use futures::{StreamExt, stream};
use gateway::Gateway;
use gateway::adapter::AdapterRequest;
use gateway::problem::{BODY_INCOMPLETE, BODY_TOO_LARGE, OVERLOADED, UNSUPPORTED_MEDIA_TYPE};
use prometheus::{IntCounterVec, Opts};
use schemars::JsonSchema;
use serde::Serialize;
use tasks::Shared;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout_at;
use upstreams::upstreams::api::{WafMode, WafRule};
use waf::{BODY_BYTES_MAX, Exceptions, Finding, Rules};

use crate::routes::Route;
use crate::settings::GATEWAY;

/// Findings that the console shows.
const FINDINGS_MAX: usize = 20;

/// Characters of the path of a finding.
const PATH_CHARS_MAX: usize = 200;

const BLOCKED: ProblemClass = ProblemClass { status: 403, code: "waf_blocked" };
const UNAVAILABLE: ProblemClass = ProblemClass { status: 503, code: "waf_unavailable" };

/// The firewall of a node.
pub(crate) struct Firewall {
    rules: Option<Arc<Rules>>,
    /// One inspection for each processor.
    threads: Arc<Semaphore>,
    matches: IntCounterVec,
    findings: Shared<VecDeque<WafFinding>>,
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
pub(crate) fn load_rules(folder: &Path) -> Result<Option<Arc<Rules>>, SettingError> {
    let rules = (!folder.as_os_str().is_empty()).then(|| Rules::load(folder).map(Arc::new));
    rules.transpose().map_err(|error| GATEWAY.refuse(format_args!("waf_rules: {error}")))
}

impl Firewall {
    pub(crate) fn new(rules: Option<Arc<Rules>>, gateway: &Gateway) -> Self {
        let opts = Opts::new("roost_waf_matches_total", "Rules that have matched in attacks.");
        let matches = IntCounterVec::new(opts, &["upstream", "rule"]).expect("sound names");
        gateway.metrics.add(matches.clone());
        let threads = Arc::new(Semaphore::new(gateway.driver.ports.hashes_max));
        Self { rules, threads, matches, findings: Shared::default() }
    }

    pub(crate) fn findings(&self) -> Vec<WafFinding> {
        self.findings.with(|it| it.iter().cloned().collect())
    }

    /// Inspects a request, and gives its body back.
    pub(crate) async fn inspect(
        &self,
        route: &Route,
        rule: &WafRule,
        request: &mut AdapterRequest,
        body: Body,
    ) -> Result<Body, Problem> {
        let missing =
            || UNAVAILABLE.because("This route has a firewall, and the node has no rules.");
        let rules = Arc::clone(self.rules.as_ref().ok_or_else(missing)?);
        let (is_blocking, deadline) = (rule.mode == WafMode::Block, request.arrival.deadline);
        let (body, whole) = read(request, body, is_blocking).await?;

        let waiting = timeout_at(deadline, Arc::clone(&self.threads).acquire_owned()).await;
        let permit = waiting.map_err(|_late| OVERLOADED.because("The firewall is busy."))?;
        let (head, client, rule) = (request.head.clone(), request.peer.address, rule.clone());
        let host = request.peer.host.as_deref().and_then(|it| it.parse().ok());
        let inspecting = spawn_blocking(move || {
            let (_permit, mut headers) = (permit, head.headers);
            // With HTTP/2 it is no header.
            headers.extend(host.map(|it| (axum::http::header::HOST, it)));
            let request = waf::Request {
                client,
                method: head.method.as_str(),
                target: head.uri.path_and_query().map_or("/", |it| it.as_str()),
                version: &format!("{:?}", head.version),
                headers: &headers,
                body: whole.as_deref(),
            };
            rules.inspect(
                &request,
                &Exceptions { free_text: &rule.free_text, rules_off: &rule.rules_off },
            )
        });
        let Finding { is_attack, rules } = inspecting.await.expect("an inspection does not panic");
        if is_attack {
            self.audit(route, request, rules, is_blocking);
        }
        if is_attack && is_blocking {
            return Err(BLOCKED.because("The firewall has refused this request. Report its id."));
        }
        Ok(body)
    }

    fn audit(&self, route: &Route, request: &AdapterRequest, rules: Vec<u32>, is_blocked: bool) {
        let (upstream, client) =
            (route.backend.upstream.name.clone(), request.peer.address.to_string());
        let path: String = request.head.uri.path().chars().take(PATH_CHARS_MAX).collect();
        let (method, trace) = (&request.head.method, request.arrival.trace);
        tracing::warn!(upstream, client, %method, path, ?rules, is_blocked, %trace, "waf");
        for rule in &rules {
            self.matches.with_label_values(&[&upstream, &rule.to_string()]).inc();
        }
        let at = request.gateway.client.now();
        self.findings.with(|all| {
            all.drain(..(all.len() + 1).saturating_sub(FINDINGS_MAX));
            all.push_back(WafFinding { at, upstream, client, path, rules, is_blocked });
        });
    }
}

/// Yields the body for the server, and its bytes if it is inspected. One that should be and cannot be does not pass a route that blocks.
async fn read(
    request: &mut AdapterRequest,
    body: Body,
    is_blocking: bool,
) -> Result<(Body, Option<Bytes>), Problem> {
    let headers = &mut request.head.headers;
    let is_inspected = {
        let mut types = headers.get_all(CONTENT_TYPE).iter().map(|it| it.to_str().ok());
        waf::inspects_body(types.next().flatten()) || types.next().is_some()
    };
    if !is_inspected {
        return Ok((body, None));
    }
    if headers.contains_key(CONTENT_ENCODING) {
        let refusal = UNSUPPORTED_MEDIA_TYPE.because("This route takes no compressed body.");
        return if is_blocking { Err(refusal) } else { Ok((body, None)) };
    }
    let (mut rest, mut start) = (body.into_data_stream(), Vec::new());
    while start.len() <= BODY_BYTES_MAX {
        match timeout_at(request.arrival.deadline, rest.next()).await {
            Ok(Some(Ok(piece))) => start.extend_from_slice(&piece),
            Ok(None) => {
                let whole = Bytes::from(start);
                return Ok((whole.clone().into(), Some(whole)));
            }
            Ok(Some(Err(_))) | Err(_) => {
                return Err(BODY_INCOMPLETE.because("The body has stalled or broken off."));
            }
        }
    }
    if is_blocking {
        return Err(BODY_TOO_LARGE.because(format!("This route takes {BODY_BYTES_MAX} bytes.")));
    }
    headers.remove(CONTENT_LENGTH);
    Ok((Body::from_stream(stream::iter([Ok(start.into())]).chain(rest)), None))
}
