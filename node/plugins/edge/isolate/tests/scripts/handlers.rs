//! Handlers, bindings and subrequests.

use std::sync::Arc;

use futures::FutureExt;
use isolate::{
    ExportedHandlers, HOST_CALLS_IN_FLIGHT_MAX, HostCall, HostReply, IsolateHost, ScriptCall,
    ScriptFailure,
};
use tokio::sync::{Barrier, Notify};

use crate::rig::{code, evaluator, fetch, host, pool, request, run, script, text};

#[tokio::test]
async fn check_lists_handlers_or_names_the_fault() {
    let handlers = pool(script("await 1; export default { queue() {} }")).check().await;
    assert_eq!(handlers, Ok(ExportedHandlers { fetch: false, scheduled: false, queue: true }));
    for (source, expected) in [
        ("\n\nlet = = 1", "script.js:3"),
        ("export const a = 1", "default export"),
        ("import 'node:fs'", "node:fs"),
        ("import { env } from 'cloudflare:workers'", "cloudflare:workers"),
        ("throw new Error('early')", "Error: early"),
        ("setTimeout(() => {})", "top level"),
        ("await new Promise(() => {})", "never settles"),
    ] {
        let result = pool(script(source)).check().await;
        let is_named =
            matches!(&result, Err(ScriptFailure::Exception(it)) if it.contains(expected));
        assert!(is_named, "{source}: {result:?}");
    }
    let greedy = script("for (const all = []; ; ) all.push(new Uint8Array(1e6))");
    assert_eq!(pool(greedy).check().await, Err(ScriptFailure::Memory));
}

#[tokio::test]
async fn scheduled_and_queue_handlers_get_their_events() {
    let pool = pool(script(
        "export default {
            scheduled(event) { console.info('%s at', event.cron, { at: event.scheduledTime }) },
            queue({ queue, messages: [message], retryAll }) {
                console.log(queue, message.id, message.attempts, +message.timestamp);
                for (const step of message.body) ({ ...message, retryAll })[step]();
            },
        }",
    ));
    let call = ScriptCall::Scheduled { cron: "@daily".into(), at_ms: 5 };
    let (result, log) = pool.call(call, host().0, drop).await;
    assert_eq!((result, &*log[0].level, &*log[0].text), (Ok(()), "info", "@daily at {at: 5}"));
    for (json, is_done) in [
        ("[]", true),
        (r#"["retry"]"#, false),
        (r#"["retryAll", "ack"]"#, false),
        (r#"["missing"]"#, false),
        (r#"["ack", "retryAll", "missing"]"#, true),
    ] {
        let (queue, id) = ("jobs".into(), "m1".into());
        let call = ScriptCall::Queue { queue, id, attempts: 2, at_ms: 7, json: json.into() };
        let (result, log) = pool.call(call, host().0, drop).await;
        assert_eq!((result.is_ok(), &*log[0].text), (is_done, "jobs m1 2 7"), "{json}");
    }
    let failure = fetch(&pool, code(""), host().0).await.unwrap_err();
    assert!(failure.to_string().contains("no fetch handler"), "{failure}");
}

#[tokio::test]
async fn bindings_become_host_calls() {
    let source = "await env.KV.put('a', '[1]', { expirationTtl: 60 });
        await env.JOBS.sendBatch([{ body: { a: 1 } }], { delaySeconds: 3 });
        await env.KV.put('b', new Uint8Array([0, 255]), { expiration: Date.now() / 1000 + 99 });
        await env.KV.put('c', new Response('c').body);
        await env.KV.delete('c');
        const page = await env.KV.list({ limit: 1 });
        return [env.TEXT, await env.KV.get('a', 'json'), await env.KV.get('c'), page,
            [...new Uint8Array(await env.KV.get('b', { type: 'arrayBuffer' }))], await env.KV.list(page)]";
    let (host, calls) = host();
    let response = fetch(&pool(evaluator()), code(source), host).await.unwrap();
    let first = r#"{"keys":[{"name":"a"}],"list_complete":false,"cursor":"b"}"#;
    let last = r#"{"keys":[{"name":"b"}],"list_complete":true}"#;
    assert_eq!(text(&response), format!(r#"["hello",[1],null,{first},[0,255],{last}]"#));
    let (binding, key) = ("KV".into(), "a".into());
    let put =
        HostCall::Put { binding, key, value: "[1]".into(), metadata: None, ttl_seconds: Some(60) };
    let json = r#"{"a":1}"#.into();
    let send = HostCall::Send { binding: "JOBS".into(), json, delay_seconds: 3 };
    let calls = calls.with(std::mem::take);
    assert_eq!(calls[..2], [put, send].map(|it| format!("{it:?}")));
    assert!([98, 99].iter().any(|it| calls[2].contains(&format!("ttl_seconds: Some({it})"))));
}

#[tokio::test]
async fn metadata_comes_with_values_and_lists() {
    let source = "await env.KV.put('a', '1', { metadata: { by: 'ann' } });
        return [await env.KV.getWithMetadata('a', { type: 'json', cacheTtl: 60 }), await env.KV.getWithMetadata('b'),
            (await env.KV.list()).keys, [...await env.KV.get(['a', 'b'])]]";
    let expected = [
        r#"[{"value":1,"metadata":{"by":"ann"},"cacheStatus":null}"#,
        r#"{"value":null,"metadata":null,"cacheStatus":null}"#,
        r#"[{"name":"a","metadata":{"by":"ann"}}],[["a","1"],["b",null]]]"#,
    ];
    assert_eq!(run(&pool(evaluator()), source).await.unwrap(), expected.join(","));
}

#[tokio::test]
async fn errors_say_what_is_wrong() {
    let pool = pool(evaluator());
    for (source, expected) in [
        ("env.KV.put('a', 'b', { metadata: 'm'.repeat(1023) })", "metadata is larger than 1024"),
        ("env.KV.get('k'.repeat(513))", "larger than 512"),
        ("env.KV.list({ limit: 0 })", "limit must be"),
        ("env.JOBS.send(1, { contentType: 'v8' })", "not supported"),
        ("crypto.subtle.digest('SHA-7', new Uint8Array())", "not supported"),
        ("new TextDecoder('utf-7')", "not supported"),
        ("new Response('', { headers: { a: 'b'.repeat(3e5) } })", "header section is larger"),
        ("import('node:buffer')", "node:buffer"),
        ("new WebSocketPair()", "WebSocketPair"),
        ("caches.default", "caches"),
        (
            "fetch('http://a.test/', { method: 'PUT', body: 'a', headers: { 'content-encoding': 'br' } }).then((it) => it.text())",
            "The Brotli data is truncated",
        ),
        (
            "fetch('http://a.test/?307=/', { method: 'PUT', body: new ReadableStream() })",
            "is a stream",
        ),
        ("fetch('ftp://a.test/')", "not supported"),
        ("fetch('http://a.test/down')", "connection refused"),
        ("fetch('http://a.test/?302=')", "Too many redirects"),
        ("fetch('http://a.test/?302=/', { redirect: 'error' })", "is a redirect"),
        ("fetch('http://a.test/hang', { signal: AbortSignal.timeout(1) })", "TimeoutError"),
        ("new Promise(() => setTimeout(() => { throw new Error('timer') }))", "Error: timer"),
        ("queueMicrotask(() => { throw new Error('microtask') })", "Error: microtask"),
        ("ctx.waitUntil(Promise.reject(new Error('late')))", "Error: late"),
    ] {
        let result = run(&pool, &format!("return {source}")).await;
        let is_named =
            matches!(&result, Err(ScriptFailure::Exception(it)) if it.contains(expected));
        assert!(is_named, "{source}: {result:?}");
    }
}

#[tokio::test]
async fn redirects_drop_credentials_across_origins() {
    let pool = pool(evaluator());
    for (query, expected) in [
        ("307=/b", r#"["http://a.test/b","POST","secret","c=1","body"]"#),
        ("307=http://b.test/", r#"["http://b.test/","POST",null,null,"body"]"#),
        ("302=/b", r#"["http://a.test/b","GET","secret","c=1",""]"#),
    ] {
        let source = format!(
            "const headers = {{ Authorization: 'secret', Cookie: 'c=1' }};
            const it = await fetch('http://a.test/?{query}', {{ method: 'POST', headers, body: 'body' }});
            const echoed = ['x-method', 'authorization', 'cookie'].map((name) => it.headers.get(name));
            return [it.url, ...echoed, await it.text()]"
        );
        assert_eq!(run(&pool, &source).await.unwrap(), expected);
    }
}

#[tokio::test]
async fn host_calls_run_concurrently_with_bodies_larger_than_a_pipe() {
    let barrier = Arc::new(Barrier::new(HOST_CALLS_IN_FLIGHT_MAX));
    let host: IsolateHost = Arc::new(move |_| {
        let barrier = Arc::clone(&barrier);
        let reply = Ok(HostReply::Value(Some((vec![b'a'; 100_000], None))));
        async move { barrier.wait().map(|_| reply).await }.boxed()
    });
    let source = format!(
        "const put = () => env.KV.put('a', 'b'.repeat(1e5));
        return (await Promise.all(Array.from({{ length: 3 * {HOST_CALLS_IN_FLIGHT_MAX} }}, put))).length"
    );
    let response = fetch(&pool(evaluator()), code(&source), host).await.unwrap();
    assert_eq!(text(&response), (3 * HOST_CALLS_IN_FLIGHT_MAX).to_string());
}

#[tokio::test]
async fn the_response_does_not_wait_for_wait_until() {
    let responded = Arc::new(Notify::new());
    let awaited = Arc::clone(&responded);
    let host: IsolateHost = Arc::new(move |_| {
        Arc::clone(&awaited).notified_owned().map(|()| Ok(HostReply::Done)).boxed()
    });
    let call = code("ctx.waitUntil(env.KV.delete('a').then(() => console.log('deleted')))");
    let (result, log) = pool(evaluator()).call(call, host, |_| responded.notify_one()).await;
    assert_eq!((result, &*log[0].text), (Ok(()), "deleted"));
}

#[tokio::test]
async fn pending_work_ends_with_its_call() {
    let pool = pool(evaluator());
    let source = "globalThis.seen = [];
        setInterval(() => seen.push('timer'));
        env.KV.get('a').then(() => seen.push('reply'));
        Promise.reject(new Error('lost'))";
    let (result, log) = pool.call(code(source), host().0, drop).await;
    assert_eq!(result, Ok(()));
    assert!(log[0].text.starts_with("Unhandled rejection: Error: lost"), "{log:?}");
    assert!(log[1].text.starts_with("Pending operations cancelled: 1"), "{log:?}");
    let source = "await new Promise((resolve) => setTimeout(resolve, 5)); return seen";
    assert_eq!(run(&pool, source).await.unwrap(), "[]");
}

#[tokio::test]
async fn warm_calls_reuse_the_process() {
    let pool = pool(script("let n = 0; export default { fetch: () => Response.json({ n: ++n }) }"));
    let started = tokio::time::Instant::now();
    pool.check().await.unwrap();
    let (cold, host) = (started.elapsed(), host().0);
    for count in 1..=1_000 {
        let call = request("GET", "/", &[("host", "app.test"), ("accept", "*/*")], "");
        let response = fetch(&pool, call, Arc::clone(&host)).await.unwrap();
        assert_eq!(text(&response), format!(r#"{{"n":{count}}}"#));
    }
    eprintln!(
        "cold start {cold:?}, warm call {:?}",
        started.elapsed().saturating_sub(cold) / 1_000
    );
}
