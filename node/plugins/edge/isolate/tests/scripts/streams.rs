//! Streamed bodies, and calls in the background.

use std::fs::read_to_string;
use std::future::ready;
use std::time::Duration;

use futures::future::join_all;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use isolate::{
    BACKGROUND_CALLS_PER_PLACE, BodyChunks, OPEN_BODIES_MAX, Script, ScriptBody, ScriptCall,
    ScriptFailure, ScriptHttpRequest, ScriptHttpResponse,
};
use tokio::sync::mpsc::unbounded_channel;

use crate::processes::children;
use crate::rig::{code, collect, evaluator, fetch, host, pool, run, script, text, visit};

/// Responds with a chunk every 20 ms, for ever.
const TICKS: &str = "return new Response(new ReadableStream({
    pull: (it) => scheduler.wait(20).then(() => it.enqueue(new Uint8Array(1))) }))";

fn upload(chunks: BodyChunks, length: Option<u64>) -> ScriptCall {
    let (method, url) = ("PUT".into(), "http://app.test/".into());
    ScriptCall::Fetch(ScriptHttpRequest {
        method,
        url,
        headers: Vec::new(),
        body: ScriptBody::Stream { chunks, length },
    })
}

fn chunks(response: ScriptHttpResponse) -> BodyChunks {
    let ScriptBody::Stream { chunks, .. } = response.body else { panic!("the body is whole") };
    chunks
}

/// Returns a number from a file in `/proc` of the only worker.
fn measure(file: &str, name: &str) -> usize {
    let text = read_to_string(format!("{}/{file}", children()[0])).expect("the worker runs");
    let value = text.split_whitespace().skip_while(|it| *it != name).nth(1);
    value.and_then(|it| it.parse().ok()).expect("it is a number")
}

/// Sends megabytes through a script to the echo of the host, and through the script again.
#[tokio::test]
async fn a_body_of_any_size_streams_both_ways_in_under_32_mib() {
    let megabytes = testkit::by_day_or_night(20, 1_000);
    let source = "const copy = (it) => it.body.pipeThrough(new TransformStream());
        export default { fetch: async (it) => new Response(copy(await fetch(it, { body: copy(it) }))) }";
    let pool = pool(Script { cpu_max: Duration::from_mins(10), ..script(source) });
    let call = upload(stream::repeat(Ok(vec![7; 100_000])).take(10 * megabytes).boxed(), None);
    let count = |it| chunks(it).try_fold(0, |sum, it| ready(Ok(sum + it.len())));
    assert_eq!(
        visit(&pool, call, host().0, count).await,
        (Ok(()), Some(Ok(megabytes * 1_000_000)))
    );
    let peak_kib = measure("status", "VmHWM:");
    eprintln!("{megabytes} MB have taken {peak_kib} KiB");
    assert!(peak_kib < 32 << 10, "{peak_kib} KiB");
}

#[tokio::test]
async fn a_relayed_body_keeps_its_length_and_needs_no_process() {
    let pool = pool(script(
        "export default { fetch: (it) => fetch(new Request('http://a.test/', it)).then((it) => new Response(it.body, it)) }",
    ));
    let call = upload(stream::iter([Ok(vec![1]), Ok(vec![2])]).boxed(), Some(2));
    let (result, response) = visit(&pool, call, host().0, ready).await;
    drop(pool);
    let ScriptHttpResponse { body, reason, .. } = response.unwrap();
    assert!(matches!(body, ScriptBody::Stream { length: Some(2), .. }));
    assert_eq!((result, &*reason, collect(body).await), (Ok(()), "Fine", Ok(vec![1, 2])));
}

#[tokio::test]
async fn gzip_is_encoded_once_and_decoded_when_it_is_read() {
    let pool = pool(evaluator());
    let body = async |source: &str| {
        let source = format!("const headers = {{ 'content-encoding': 'gzip' }}; return {source}");
        collect(fetch(&pool, code(&source), host().0).await.unwrap().body).await.unwrap()
    };
    let packed = body("new Response('ab'.repeat(1e5), { headers })").await;
    assert_eq!(packed[..2], [0x1f, 0x8b]);
    assert_eq!(body("new Response('a', { headers, encodeBody: 'manual' })").await, b"a");
    let bytes = format!("new Uint8Array({packed:?})");
    let bytewise = format!(
        "new ReadableStream({{ start(it) {{ for (const byte of {bytes}) it.enqueue(Uint8Array.of(byte)); it.close() }} }})"
    );
    for content in [&bytes, &bytewise] {
        assert_eq!(body(&format!("new Response({content}, {{ headers }})")).await, packed);
    }
    for short in ["''", "Uint8Array.of(0x1f, 0x8b)"] {
        assert_eq!(body(&format!("new Response({short}, {{ headers }})")).await[..3], packed[..3]);
    }
    let echo = format!("fetch('http://a.test/', {{ method: 'PUT', headers, body: {bytes} }})");
    assert_eq!(body(&echo).await, packed);
    assert!(body(&format!("new Response((await {echo}).body)")).await == b"ab".repeat(100_000));
}

/// The reference encoder makes this of 100,000 times "ab".
const BROTLI: [u8; 15] = [91, 63, 13, 131, 95, 42, 76, 44, 46, 11, 3, 240, 9, 6, 4];

fn unbrotli(mut packed: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    brotli::BrotliDecompress(&mut packed, &mut plain).expect("it is Brotli");
    plain
}

#[tokio::test]
async fn brotli_is_encoded_once() {
    let pool = pool(evaluator());
    let body = async |content: &str| {
        let source = format!(
            "return new Response({content}, {{ headers: {{ 'content-encoding': 'br' }} }})"
        );
        collect(fetch(&pool, code(&source), host().0).await.unwrap().body).await.unwrap()
    };
    for plain in ["'hello'", "new TextEncoder().encode('hello')", "new Response('hello').body"] {
        assert_eq!(unbrotli(&body(plain).await), b"hello");
    }
    assert_eq!(unbrotli(&body("''").await), b"");
    let bytewise = format!(
        "new ReadableStream({{ start(it) {{ for (const byte of {BROTLI:?}) it.enqueue(Uint8Array.of(byte)); it.close() }} }})"
    );
    assert_eq!(body(&format!("new Uint8Array({BROTLI:?})")).await, BROTLI);
    assert_eq!(body(&bytewise).await, BROTLI);

    // Both texts begin with a valid header of Brotli.
    assert_eq!(unbrotli(&body("new TextEncoder().encode('7')").await), b"7");
    let long = body("new Response('ames '.padEnd(7e4, 'a')).body.tee()[0]").await;
    assert!(long.len() < 1_000, "{} bytes", long.len());
    assert!(unbrotli(&long) == [b"ames ".to_vec(), b"a".repeat(69_995)].concat());
    let stored = b"\x0c\x20\x00\x08hello\x03";
    assert_eq!(body(&format!("new Uint8Array({stored:?})")).await, stored);
    for plain in [&stored[..9], &b"\x0c\x20\x00\x08hello\x03\xff"[..]] {
        assert_eq!(unbrotli(&body(&format!("new Uint8Array({plain:?})")).await), plain);
    }
    let fetched = "(await fetch('http://a.test/', { method: 'PUT', body: '7',
        headers: { 'content-encoding': 'br' }, encodeResponseBody: 'manual' })).body";
    assert_eq!(body(fetched).await, b"7");
}

#[tokio::test]
async fn brotli_is_decoded_when_it_is_read() {
    let pool = pool(evaluator());
    let read = async |bytes: &[u8]| {
        let source = format!(
            "const echo = await fetch('http://a.test/', {{ method: 'PUT', body: new Uint8Array({bytes:?}),
                headers: {{ 'content-encoding': 'br' }} }});
            return new Response(await echo.text().catch((it) => it.name))"
        );
        run(&pool, &source).await.unwrap()
    };
    assert_eq!(read(&BROTLI).await, "ab".repeat(100_000));
    let (trailing, large_window) = ([&BROTLI[..], &[0]].concat(), [0x11, 0xde]);
    for refused in [&BROTLI[..14], &trailing[..], &large_window[..]] {
        assert_eq!(read(refused).await, "TypeError", "{refused:?}");
    }
}

#[tokio::test]
async fn a_chunk_in_brotli_does_not_wait_for_the_next() {
    let pool = pool(evaluator());
    let event = r"new ReadableStream({ start: (it) => it.enqueue(new TextEncoder().encode('data: 1\n\n')),
        pull: () => scheduler.wait(1e5) })";
    for content in [event.into(), format!("{event}.pipeThrough(new CompressionStream('brotli'))")] {
        let source = format!(
            "return new Response({content}, {{ headers: {{ 'content-encoding': 'br' }} }})"
        );
        let first = |it| async { chunks(it).next().await };
        let first = visit(&pool, code(&source), host().0, first).await.1.flatten();
        // The last meta-block is empty.
        assert_eq!(unbrotli(&[first.unwrap().unwrap(), vec![3]].concat()), b"data: 1\n\n");
    }
}

#[tokio::test]
async fn a_small_call_is_one_message_each_way() {
    let pool = pool(evaluator());
    pool.check().await.unwrap();
    for body in ["'a'", "new Response('a').body", "new Response('a').body.tee()[0]"] {
        let count = || ["syscr:", "syscw:"].map(|it| measure("io", it));
        let before = count();
        for _ in 0..100 {
            assert_eq!(run(&pool, &format!("return new Response({body})")).await.unwrap(), "a");
        }
        // The engine's periodic interrupt may flush a response before the end of its call.
        let [reads, writes] = [0, 1].map(|it| count()[it] - before[it]);
        assert!(reads <= 100 && writes < 110, "{body}: {reads} reads, {writes} writes");
    }
}

#[tokio::test]
async fn a_stream_waits_for_its_client_and_is_cancelled_when_that_leaves() {
    let pool = pool(evaluator());
    let source = "let count = 0;
        setTimeout(() => env.KV.get('waited'), 100);
        return new Response(new ReadableStream({
            pull(it) { count++; it.enqueue(new Uint8Array(65536)) },
            cancel() { globalThis.cancelledAt = count } }))";
    let (host, calls) = host();
    let stall = |response| async move {
        testkit::until("time has passed", async || calls.with(|it| !it.is_empty())).await;
        drop(response);
    };
    assert_eq!(visit(&pool, code(source), host, stall).await.0, Ok(()));
    assert_eq!(run(&pool, "return cancelledAt < 10").await.unwrap(), "true");
}

#[tokio::test]
async fn the_timeout_ends_only_a_stream_that_stands_still() {
    let pool = pool(Script { wall_max: Duration::from_secs(1), ..evaluator() });
    let read = |it| chunks(it).take(60).try_concat();
    assert_eq!(visit(&pool, code(TICKS), host().0, read).await, (Ok(()), Some(Ok(vec![0; 60]))));
    let (result, response) = visit(&pool, code(TICKS), host().0, ready).await;
    assert_eq!(result, Err(ScriptFailure::Timeout));
    collect(response.unwrap().body).await.unwrap_err();
}

#[tokio::test]
async fn a_stream_may_pause_for_as_long_as_its_client_waits() {
    let pool = pool(Script { wall_max: Duration::from_secs(1), ..evaluator() });
    let source = format!("ctx.waitUntil(scheduler.wait(1e6)); {}", TICKS.replace("20", "1200"));
    let read = |it| async {
        let mut chunks = chunks(it);
        let first = chunks.next().await;
        // The client leaves during the second pause, after which the timeout holds again.
        chunks.next().now_or_never();
        first
    };
    let visited = visit(&pool, code(&source), host().0, read).await;
    assert_eq!(visited, (Err(ScriptFailure::Timeout), Some(Some(Ok(vec![0])))));
}

#[tokio::test]
async fn only_chunks_from_or_to_the_client_renew_the_cpu_time() {
    let source = "const work = () => { for (const end = Date.now() + 10; Date.now() < end; ); };
        const endless = () => new ReadableStream({ pull(it) { work(); it.enqueue(new Uint8Array(65536)) } });
        export default { async fetch(it) {
            if (it.method === 'POST') it = await fetch(it.url, { method: 'PUT', body: endless() });
            for await (const _ of it.body) work();
            return new Response(endless());
        } }";
    let pool = pool(Script { cpu_max: Duration::from_millis(100), ..script(source) });
    let call = upload(stream::repeat(Ok(vec![1])).take(50).boxed(), None);
    let count = |it| chunks(it).take(50).try_fold(0, |sum, _| ready(Ok(sum + 1)));
    assert_eq!(visit(&pool, call, host().0, count).await, (Ok(()), Some(Ok(50))));
    assert_eq!(run(&pool, "").await, Err(ScriptFailure::Cpu));
}

#[tokio::test]
async fn a_broken_stream_never_looks_complete() {
    let pool = pool(script(
        "export default { fetch: (it) => new Response(it.body.pipeThrough(new TransformStream())) }",
    ));
    let call = upload(stream::iter([Ok(vec![1]), Err("reset".into())]).boxed(), None);
    let (result, body) = visit(&pool, call, host().0, |it| collect(it.body)).await;
    assert!(result.unwrap_err().to_string().contains("reset"));
    body.unwrap().unwrap_err();
}

#[tokio::test]
async fn fetched_streams_end_by_their_signal_by_their_number_and_with_their_call() {
    let pool = pool(evaluator());
    let open = "const open = (signal) => fetch('http://a.test/', { method: 'PUT', signal,
        body: new ReadableStream({ pull: (it) => scheduler.wait(signal ? 1e5 : 0).then(() => it.close()) }) })";
    let many = format!(
        "const first = await open(); for (let i = 0; i < {OPEN_BODIES_MAX}; i++) await open(); await first.text()"
    );
    for (source, expected) in [
        ("await (await open(AbortSignal.timeout(20))).text()", "TimeoutError"),
        (&*many, "left unread"),
        ("globalThis.kept = await open(); throw 'kept'", "kept"),
        ("return kept", "call that has ended"),
    ] {
        let failure = run(&pool, &format!("{open}; {source}")).await.unwrap_err();
        assert!(failure.to_string().contains(expected), "{source}: {failure}");
    }
}

#[tokio::test]
async fn streams_uploads_and_wait_until_hold_no_place() {
    let pool = pool(evaluator());
    let (sender, mut responses) = unbounded_channel();
    let calls = (0..BACKGROUND_CALLS_PER_PLACE).map(|index| {
        let call = match index {
            0 => upload(stream::pending().boxed(), None),
            1 => code("ctx.waitUntil(fetch('http://a.test/hang'))"),
            _ => code(TICKS),
        };
        pool.call(call, host().0, |it| drop(sender.send(it)))
    });
    let others = async {
        let mut open = Vec::new();
        while open.len() < BACKGROUND_CALLS_PER_PLACE - 1 {
            open.push(responses.recv().await);
        }
        // It keeps its place, since `waitUntil` has the last one of the background.
        let read = |it| chunks(it).take(60).try_concat();
        assert_eq!(
            visit(&pool, code(TICKS), host().0, read).await,
            (Ok(()), Some(Ok(vec![0; 60])))
        );
        assert_eq!(run(&pool, "return 1").await.unwrap(), "1");
    };
    tokio::select! {
        ended = join_all(calls) => panic!("{ended:?}"),
        () = others => {}
    }
}

#[tokio::test]
async fn a_stream_beyond_the_limit_is_refused_before_its_head_and_an_upload_waits() {
    let pool = pool(evaluator());
    let (sender, mut responses) = unbounded_channel();
    let calls = (0..BACKGROUND_CALLS_PER_PLACE)
        .map(|_| pool.call(code(TICKS), host().0, |it| drop(sender.send(it))));
    let others = async {
        let mut open = Vec::new();
        while open.len() < BACKGROUND_CALLS_PER_PLACE {
            open.push(responses.recv().await);
        }
        let refused = visit(&pool, code(TICKS), host().0, |it| ready(it.status)).await;
        assert_eq!(refused, (Err(ScriptFailure::Streams), None));
        let call = upload(stream::iter([Ok(b"return 2".to_vec())]).boxed(), None);
        let mut waiting = Box::pin(fetch(&pool, call, host().0));
        tokio::select! {
            biased;
            early = &mut waiting => panic!("{early:?}"),
            plain = run(&pool, "return 1") => assert_eq!(plain.unwrap(), "1"),
        }
        drop(open);
        assert_eq!(text(&waiting.await.unwrap()), "2");
    };
    let (ended, ()) = tokio::join!(join_all(calls), others);
    assert!(ended.iter().all(|it| it.0.is_ok()), "{ended:?}");
}

#[tokio::test]
async fn the_streams_of_a_failed_call_do_not_reach_the_next_in_its_process() {
    let pool = pool(script(
        "let kept, old;
        export default { async fetch(request) {
            if (!kept) {
                kept = request;
                setTimeout(() => { throw 'first' }, 5);
                return new Response(new ReadableStream({ start(it) { old = it } }));
            }
            old.enqueue(Uint8Array.of(1));
            return Response.json([await kept.text().catch((it) => it.message), await request.text()]);
        } }",
    ));
    let send =
        |it: &str| fetch(&pool, upload(stream::iter([Ok(it.into())]).boxed(), None), host().0);
    assert!(send("a").await.unwrap_err().to_string().contains("first"));
    assert_eq!(
        text(&send("b").await.unwrap()),
        r#"["The body belongs to a call that has ended","b"]"#
    );
}
