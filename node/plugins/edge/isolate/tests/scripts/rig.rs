//! Pools, calls and a host for tests.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt, TryStreamExt};
use isolate::{
    EnvBinding, HostCall, HostReply, IsolateHost, IsolatePool, KvListEntry, Script, ScriptBody,
    ScriptCall, ScriptFailure, ScriptHttpRequest, ScriptHttpResponse,
};
use tasks::Shared;
use tokio::sync::oneshot;

/// Values with their metadata.
type Store = BTreeMap<String, (Vec<u8>, Option<String>)>;

pub(crate) fn script(source: &str) -> Script {
    let text = EnvBinding::Text("hello".into());
    let bindings = [("TEXT", text), ("KV", EnvBinding::Store), ("JOBS", EnvBinding::Queue)];
    Script {
        source: source.into(),
        bindings: bindings.map(|(name, binding)| (name.into(), binding)).into(),
        memory_bytes: 16 << 20,
        cpu_max: Duration::from_secs(10),
        wall_max: Duration::from_mins(1),
        processes_max: 1,
    }
}

/// Returns a script whose fetch handler runs its request's body as an async function, and responds with the result.
pub(crate) fn evaluator() -> Script {
    script(
        "const AsyncFunction = (async () => {}).constructor;
        export default { async fetch(request, env, ctx) {
            const result = await new AsyncFunction('env', 'ctx', await request.text())(env, ctx);
            return result instanceof Response ? result : Response.json(result ?? null);
        } }",
    )
}

pub(crate) fn pool(script: Script) -> IsolatePool {
    IsolatePool::new(env!("CARGO_BIN_EXE_isolate-worker").into(), script)
}

pub(crate) fn request(
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> ScriptCall {
    ScriptCall::Fetch(ScriptHttpRequest {
        method: method.into(),
        url: format!("http://app.test{path}"),
        headers: headers.iter().map(|it| (it.0.into(), it.1.into())).collect(),
        body: ScriptBody::Whole(body.into()),
    })
}

pub(crate) fn code(code: &str) -> ScriptCall {
    request("POST", "/", &[], code)
}

/// Runs a call while `client` handles its response, if there is one.
pub(crate) async fn visit<T, F: Future<Output = T>>(
    pool: &IsolatePool,
    call: ScriptCall,
    host: IsolateHost,
    client: impl FnOnce(ScriptHttpResponse) -> F,
) -> (Result<(), ScriptFailure>, Option<T>) {
    let (sender, receiver) = oneshot::channel();
    let called = pool.call(call, host, |it| drop(sender.send(it))).boxed();
    tokio::join!(called.map(|it| it.0), async { Some(client(receiver.await.ok()?).await) })
}

pub(crate) async fn collect(body: ScriptBody) -> Result<Vec<u8>, String> {
    match body {
        ScriptBody::Whole(bytes) => Ok(bytes),
        ScriptBody::Stream { chunks, .. } => chunks.try_concat().await,
    }
}

/// Returns the response to a call, with its whole body.
pub(crate) async fn fetch(
    pool: &IsolatePool,
    call: ScriptCall,
    host: IsolateHost,
) -> Result<ScriptHttpResponse, ScriptFailure> {
    let read = |it: ScriptHttpResponse| async move {
        Ok(ScriptHttpResponse { body: ScriptBody::Whole(collect(it.body).await?), ..it })
    };
    let (result, response) = visit(pool, call, host, read).await;
    result?;
    response.expect("a fetch that succeeds has responded").map_err(ScriptFailure::Exception)
}

/// Runs code in an [`evaluator`], and returns the body of the response.
pub(crate) async fn run(pool: &IsolatePool, source: &str) -> Result<String, ScriptFailure> {
    Ok(text(&fetch(pool, code(source), host().0).await?))
}

pub(crate) fn text(response: &ScriptHttpResponse) -> String {
    let ScriptBody::Whole(bytes) = &response.body else { panic!("the body is a stream") };
    String::from_utf8_lossy(bytes).into_owned()
}

/// Returns a host with one store and a mock of the web, and the calls that it has got.
pub(crate) fn host() -> (IsolateHost, Arc<Shared<Vec<String>>>) {
    let calls = Arc::new(Shared::new(Vec::new()));
    let (seen, store) = (Arc::clone(&calls), Shared::new(BTreeMap::new()));
    let host: IsolateHost = Arc::new(move |call| {
        seen.with(|it| it.push(format!("{call:?}")));
        if matches!(&call, HostCall::Fetch(request) if request.url.ends_with("/hang")) {
            return std::future::pending().boxed();
        }
        std::future::ready(store.with(|store| answer(store, call))).boxed()
    });
    (host, calls)
}

fn answer(store: &mut Store, call: HostCall) -> Result<HostReply, String> {
    match call {
        HostCall::Fetch(request) => return serve(request).map(HostReply::Response),
        HostCall::Get { key, .. } => return Ok(HostReply::Value(store.get(&key).cloned())),
        HostCall::List { prefix, cursor, limit, .. } => {
            let mut all =
                store.range(cursor.unwrap_or_default()..).filter(|it| it.0.starts_with(&prefix));
            let keys = all.by_ref().take(limit as usize).map(|(name, it)| KvListEntry {
                name: name.clone(),
                expiration: None,
                metadata: it.1.clone(),
            });
            return Ok(HostReply::Keys {
                keys: keys.collect(),
                cursor: all.next().map(|it| it.0.clone()),
            });
        }
        HostCall::Put { key, value, metadata, .. } => drop(store.insert(key, (value, metadata))),
        HostCall::Delete { key, .. } => drop(store.remove(&key)),
        HostCall::Send { .. } => {}
    }
    Ok(HostReply::Done)
}

/// Redirects for `?STATUS=LOCATION`, fails for `/down`, and otherwise echoes the request.
fn serve(request: ScriptHttpRequest) -> Result<ScriptHttpResponse, String> {
    if request.url.ends_with("/down") {
        return Err("connection refused".into());
    }
    let ScriptHttpRequest { method, url, mut headers, body } = request;
    let redirect = url.split_once('?').and_then(|it| it.1.split_once('='));
    let (status, location) = redirect.unwrap_or(("200", ""));
    headers.extend([("X-Method".into(), method), ("Location".into(), location.into())]);
    Ok(ScriptHttpResponse {
        status: status.parse().expect("a status"),
        reason: "Fine".into(),
        headers,
        body,
    })
}
