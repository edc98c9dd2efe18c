//! The OFREP plugin: both routes of the protocol. The flags service does the evaluation.

use std::sync::Arc;

use axum::body::Body;
use axum::http::StatusCode;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, ETAG, IF_NONE_MATCH};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use config::{Config, SettingError};
use edge::flags::api::{EvaluationContext, EvaluationReason, SetFlag, visible_flags};
use edge::json::AnyJson;
use entity::digest::{hex, sha256};
use entity::route::Access;
use entity::{Caller, Method, Problem, Refusal};
use gateway::Plugin;
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Credentials;
use gateway::keys::{API_KEY_HEADER, ApiKeyError, find_api_key};
use gateway::outline::Outline;
use gateway::part::{Mount, OpenError, Part};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

/// Adds feature flags, and their evaluation for `OpenFeature` clients.
pub fn plugin() -> Plugin {
    Plugin::new("ofrep").services([edge::flags::service()]).part::<Ofrep>()
}

const ALL: &str = "/ofrep/v1/evaluate/flags";

/// Feature flags for the SDKs of `OpenFeature`.
#[derive(Debug)]
pub struct Ofrep;

impl Part for Ofrep {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let json = &["application/json"];
        let outline = |name, text| {
            Outline::new(name, "flags", text)
                .optional(
                    "header",
                    "X-Api-Key",
                    "A key with the scope `api:flags`; without one only public flags exist.",
                )
                .body(json)
                .problems(Method::Post, ApiKeyError::PROBLEMS)
                .reply(200, "The evaluation, as OFREP has it.", json)
                .reply(400, "The context is refused, or the targeting fails on it.", json)
        };
        let all = outline("EvaluateFlags", "Evaluates all flags for a `context`.").reply(
            304,
            "Nothing has changed since the response with `If-None-Match`.",
            &[],
        );
        let one = outline("EvaluateFlag", "Evaluates a flag for a `context`.")
            .required("path", "key", "The key of the flag.")
            .reply(404, "There is no such flag.", json);
        for (path, outline) in [(ALL, all), ("/ofrep/v1/evaluate/flags/{key}", one)] {
            let at = Adapter { name: "EvaluateFlags", method: MethodFilter::POST, path };
            node.adapter(at, &Arc::new(()), |_, request, body| evaluate(request, body));
            outline.add(&mut node.description, "post", path);
        }
        Ok(())
    }
}

async fn evaluate(request: AdapterRequest, body: Body) -> Result<Response, Problem> {
    let (headers, path) = (&request.head.headers, request.head.uri.path());
    let key =
        path[ALL.len()..].strip_prefix('/').map(|it| percent_decode_str(it).decode_utf8_lossy());
    let text = |name| headers.get(name).and_then(|it| it.to_str().ok());
    let bearer = text(AUTHORIZATION.as_str()).and_then(|it| it.strip_prefix("Bearer "));
    let secret = find_api_key(text(API_KEY_HEADER), bearer);
    let credentials =
        secret.map_or(Credentials::Headers(headers), |it| Credentials::Key(it, Caller::Anyone));
    let pass = request.enter(Access::Anyone, credentials).await?;
    let failure = |status, code: &str, details: &str| {
        respond(status, &json!({ "key": key, "errorCode": code, "errorDetails": details }))
    };
    let mut context = match context(&request.read(body).await?) {
        Ok(context) => context,
        Err((code, details)) => return Ok(failure(StatusCode::BAD_REQUEST, code, &details)),
    };
    let now_seconds = request.gateway.client.now().micros() / 1_000_000;
    context.now_seconds = now_seconds.try_into().unwrap_or(u32::MAX);

    let api_key = match secret {
        Some(secret) => Some(request.gateway.keys().verify_client(secret).await?),
        None => None,
    };
    let flags =
        pass.run(async |cx| visible_flags(key.as_deref(), api_key.as_ref(), &cx).await).await?;
    let mut results = flags.iter().map(|it| result(it, &context));
    if key.is_some() {
        let unknown = || failure(StatusCode::NOT_FOUND, "FLAG_NOT_FOUND", "There is no such flag.");
        return Ok(results.next().map_or_else(unknown, |it| {
            let has_failed = it.get("errorCode").is_some();
            respond(if has_failed { StatusCode::BAD_REQUEST } else { StatusCode::OK }, &it)
        }));
    }
    let all = json!({ "flags": results.collect::<Value>() });
    let tag = format!("\"{}\"", hex(&sha256(all.to_string().as_bytes())[..16]));
    if text(IF_NONE_MATCH.as_str()).is_some_and(|it| it.contains(&tag)) {
        return Ok((StatusCode::NOT_MODIFIED, [(ETAG, tag)]).into_response());
    }
    Ok(([(ETAG, tag)], respond(StatusCode::OK, &all)).into_response())
}

/// Reads the context of a body, or says what the protocol calls its fault.
fn context(body: &[u8]) -> Result<EvaluationContext, (&'static str, String)> {
    let body = if body.is_empty() { b"{}" } else { body };
    let mut fields = gateway::json::object(body).map_err(|it| ("PARSE_ERROR", it.detail))?;
    let invalid =
        || ("INVALID_CONTEXT", "The context is an object, and its targetingKey a string.".into());
    let context = match fields.remove("context").unwrap_or_default() {
        Value::Null => return Ok(EvaluationContext::default()),
        Value::Object(context) => context,
        Value::Array(_) | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            return Err(invalid());
        }
    };
    let key = context.get("targetingKey").filter(|it| !it.is_null());
    let targeting_key =
        key.map(|it| it.as_str().map(str::to_owned).ok_or_else(invalid)).transpose()?;
    let attribute = |(name, value): (String, Value)| {
        let items = value.as_array().map_or(std::slice::from_ref(&value), |it| it);
        (name, items.iter().map(AnyJson::of).collect())
    };
    Ok(EvaluationContext {
        targeting_key,
        whole: serde_json::from_value(Value::Object(context.clone()))
            .map_err(|_unfit| invalid())?,
        now_seconds: 0,
        attributes: context.into_iter().map(attribute).collect(),
    })
}

fn result(flag: &SetFlag, context: &EvaluationContext) -> Value {
    let evaluation = flag.evaluate(context);
    let reason = match evaluation.reason {
        EvaluationReason::Static => "STATIC",
        EvaluationReason::Default => "DEFAULT",
        EvaluationReason::Error => {
            let details = "The targeting yields no variant of the flag for this context.";
            return json!({ "key": flag.key, "errorCode": "GENERAL", "errorDetails": details });
        }
        EvaluationReason::Disabled => "DISABLED",
        EvaluationReason::TargetingMatch => "TARGETING_MATCH",
        EvaluationReason::Split => "SPLIT",
    };
    let Some(variant) = evaluation.variant else {
        return json!({ "key": flag.key, "reason": reason });
    };
    json!({ "key": flag.key, "value": variant.value, "variant": variant.name, "reason": reason })
}

fn respond(status: StatusCode, body: &Value) -> Response {
    (status, [(CONTENT_TYPE, "application/json")], body.to_string()).into_response()
}
