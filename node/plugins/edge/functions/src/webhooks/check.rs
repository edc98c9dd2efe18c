//! Write check: posts a draft to the `fetch` handler of a function, whose response is the verdict.

use std::time::Duration;

use base::write_check::{FAILED, REJECTED, WriteDraft, WriteKind};
use edge::functions::api::CHECK_URL;
use edge::webhooks::api::{CheckFallback, CheckSubject};
use entity::Problem;
use futures::FutureExt;
use gateway::write_check::WriteChecker;
use http::Request;
use http::header::CONTENT_TYPE;
use http_body_util::BodyExt;
use outbound::FunctionInvoker;
use tokio::time::{Instant, timeout};

use crate::webhooks::catalog::WebhookCatalogCache;

/// Most bytes of the reason for a rejection that its author sees.
const REASON_BYTES_MAX: usize = 500;

pub(crate) fn checker(catalog: WebhookCatalogCache, functions: FunctionInvoker) -> WriteChecker {
    let known = catalog.clone();
    WriteChecker {
        is_needed: Box::new(move || {
            known.copy.borrow().as_ref().is_none_or(|it| !it.checks.is_empty())
        }),
        run: Box::new(move |draft, deadline| {
            run(catalog.clone(), functions.clone(), draft, deadline).boxed()
        }),
    }
}

async fn run(
    catalog: WebhookCatalogCache,
    functions: FunctionInvoker,
    draft: WriteDraft,
    deadline: Instant,
) -> Result<(), Problem> {
    let subject = match draft.kind {
        WriteKind::NewPost | WriteKind::PostEdit => CheckSubject::Posts,
        WriteKind::NewMessage | WriteKind::MessageEdit => CheckSubject::Messages,
    };
    let all = catalog.current().await?;
    let Some(check) = all.checks.iter().find(|it| it.subject == subject) else { return Ok(()) };
    // The write keeps half of the time of its request.
    let share = deadline.saturating_duration_since(Instant::now()) / 2;
    let limit = Duration::from_millis(check.timeout_ms.into()).min(share);
    let error = match timeout(limit, rejection(&functions, &check.function, draft.json)).await {
        Ok(Ok(None)) => return Ok(()),
        Ok(Ok(Some(reason))) => return Err(REJECTED.because(reason)),
        Ok(Err(error)) => error,
        Err(_late) => format!("no verdict within {limit:?}"),
    };
    tracing::warn!(function = check.function.as_str(), on_failure = ?check.on_failure, %error, "write check failed");
    match check.on_failure {
        CheckFallback::Allow => Ok(()),
        CheckFallback::Refuse => {
            Err(FAILED.because("The text cannot be checked now. Try again later."))
        }
    }
}

/// The reason for which the function rejects a draft, if it does.
async fn rejection(
    functions: &FunctionInvoker,
    name: &str,
    json: String,
) -> Result<Option<String>, String> {
    let call = functions.0.get().ok_or("this program runs no functions")?;
    let body = proxy::http_cache::body(json);
    let request = Request::post(CHECK_URL).header(CONTENT_TYPE, "application/json").body(body);
    let response =
        call(name, request.expect("its parts are constant")).await.map_err(|it| it.detail)?;
    match response.status().as_u16() {
        200..=299 => return Ok(None),
        400 | 403 | 422 => {}
        status => return Err(format!("the status {status} is no verdict")),
    }
    let (mut body, mut bytes) = (response.into_body(), Vec::new());
    while bytes.len() <= REASON_BYTES_MAX {
        let Some(Ok(frame)) = body.frame().await else { break };
        bytes.extend_from_slice(&frame.into_data().unwrap_or_default());
    }
    let text = String::from_utf8_lossy(&bytes);
    let reason = text[..text.floor_char_boundary(REASON_BYTES_MAX)].trim();
    Ok(Some(
        if reason.is_empty() { "This site does not accept the text." } else { reason }.to_owned(),
    ))
}
