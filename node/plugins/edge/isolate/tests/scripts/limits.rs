//! Scripts that exceed a limit.

use std::time::Duration;

use futures::FutureExt;
use isolate::{
    BODY_BYTES_MAX, HOST_CALLS_MAX, LOG_BYTES_MAX, LOG_LINES_MAX, Script, ScriptFailure,
};

use crate::rig::{code, evaluator, fetch, host, pool, run};

async fn check(script: Script, sources: &[&str], is_expected: impl Fn(&ScriptFailure) -> bool) {
    let pool = pool(script);
    for source in sources {
        let result = run(&pool, source).await;
        assert!(result.as_ref().is_err_and(&is_expected), "{source}: {result:?}");
        assert_eq!(run(&pool, "return 1").await.as_deref(), Ok("1"), "after {source}");
    }
}

#[tokio::test]
async fn endless_computation_exceeds_the_cpu_limit() {
    let sources = [
        "for (;;);",
        "for (;;) try { for (;;); } catch {}",
        "for (;;) await 1",
        "for (;;) 'ab'.repeat(4e6)",
        "/(a+)+$/.test('a'.repeat(50) + 'b')",
        "await new Promise(() => setInterval(() => { for (let i = 0; i < 1e5; i++); }))",
    ];
    let (cpu_max, wall_max) = (Duration::from_millis(50), Duration::from_secs(20));
    let script = Script { cpu_max, wall_max, ..evaluator() };
    check(script, &sources, |it| *it == ScriptFailure::Cpu).await;
}

#[tokio::test]
async fn endless_allocation_exceeds_the_memory_limit() {
    let sources = [
        "for (const all = []; ; ) all.push(new Array(1e4).fill(1))",
        "for (let list; ; ) list = { list }",
        "for (;;) globalThis.list = { list: globalThis.list }",
        "for (;;) globalThis.list = { list: await globalThis.list }",
        "for (const all = []; ; ) all.push(new TextEncoder().encode('a'.repeat(1e5)))",
        "const all = (globalThis.all = []);
        try { for (;;) all.push(new Uint8Array(1e5)) } catch { return new Response('', { status: 500 }) }",
    ];
    let script = Script { memory_bytes: 4 << 20, ..evaluator() };
    check(script, &sources, |it| *it == ScriptFailure::Memory).await;
}

#[tokio::test]
async fn native_memory_is_bounded_within_a_call_and_across_short_calls() {
    // Each rewriter keeps copies of the selector outside the heap.
    let keep =
        "globalThis.rewriter ??= new HTMLRewriter().on('#' + 'a'.repeat(2e5), { element() {} });
        (globalThis.kept ??= []).push(rewriter.transform(new Response(new ReadableStream())))";
    let script = Script { cpu_max: Duration::from_mins(1), ..evaluator() };
    let source = format!("for (let i = 0; i < 400; i++) {{ {keep} }} await scheduler.wait(5000)");
    check(script, &[&source], |it| *it == ScriptFailure::Memory).await;

    let (pool, source) = (pool(evaluator()), format!("{keep}; return kept.length"));
    for count in 1..600 {
        match run(&pool, &source).await {
            Ok(kept) if kept == count.to_string() => {}
            Ok(_) | Err(ScriptFailure::Memory) => return,
            Err(other) => panic!("{other}"),
        }
    }
    panic!("the process was never replaced");
}

#[tokio::test]
async fn deep_recursion_and_stuck_promises_are_exceptions() {
    let says = |text| move |it: &ScriptFailure| matches!(it, ScriptFailure::Exception(it) if it.contains(text));
    let sources = ["(function f() { f() })()", "JSON.parse('['.repeat(1e6))"];
    check(evaluator(), &sources, says("RangeError")).await;
    let sources = ["await new Promise(() => {})", "ctx.waitUntil(new Promise(() => {}))"];
    check(evaluator(), &sources, says("never settles")).await;
}

#[tokio::test]
async fn waiting_exceeds_the_time_limit() {
    let pool = pool(evaluator());
    pool.check().await.unwrap();
    // The first call holds the only process until after the second has given up.
    tokio::time::pause();
    let mut holding = Box::pin(run(&pool, "await fetch('http://a.test/hang')"));
    assert_eq!(holding.as_mut().now_or_never(), None);
    assert_eq!(run(&pool, "return 1").await, Err(ScriptFailure::Busy));
    assert_eq!(holding.await, Err(ScriptFailure::Timeout));
    tokio::time::resume();
    assert_eq!(run(&pool, "return 1").await.unwrap(), "1");
}

#[tokio::test]
async fn logs_host_calls_and_bodies_are_bounded() {
    let pool = pool(Script { memory_bytes: 64 << 20, ..evaluator() });
    let call = code("for (let i = 0; i < 300; i++) console.log(i)");
    let (_, log) = pool.call(call, host().0, drop).await;
    assert_eq!(log.len(), LOG_LINES_MAX + 1);
    assert!(log[LOG_LINES_MAX].text.contains("44 lines dropped"));
    let call = code("for (let i = 0; i < 30; i++) console.log('€'.repeat(1e4))");
    let (_, log) = pool.call(call, host().0, drop).await;
    assert!(log.iter().rev().skip(1).map(|it| it.text.len()).sum::<usize>() <= LOG_BYTES_MAX);

    let (counting, calls) = host();
    let failure = fetch(&pool, code("for (;;) await env.KV.get('a')"), counting).await.unwrap_err();
    assert!(failure.to_string().contains("subrequests"), "{failure}");
    assert_eq!(calls.with(|it| it.len()), HOST_CALLS_MAX);

    let respond = |bytes| format!("return new Response('a'.repeat({bytes}))");
    assert_eq!(run(&pool, &respond(BODY_BYTES_MAX)).await.unwrap().len(), BODY_BYTES_MAX);
    assert_eq!(run(&pool, &respond(BODY_BYTES_MAX + 1)).await.unwrap().len(), BODY_BYTES_MAX + 1);
    let put = format!("await env.KV.put('a', 'a'.repeat({BODY_BYTES_MAX} + 1))");
    let failure = run(&pool, &put).await.unwrap_err();
    assert!(failure.to_string().contains("body is larger"), "{failure}");
}
