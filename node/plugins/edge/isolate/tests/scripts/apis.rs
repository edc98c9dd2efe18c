//! The APIs that load on first use: their refusals, their memory, and libraries that need them.

use std::process::Command;

use isolate::ScriptFailure;

use crate::rig::{evaluator, pool, run, script};

#[tokio::test]
async fn what_is_missing_throws_with_its_name() {
    let pool = pool(evaluator());
    for (code, name) in [
        ("crypto.subtle.generateKey('Ed448', true, ['sign'])", "Ed448"),
        ("new crypto.DigestStream('SHA-256')", "DigestStream"),
        ("new CompressionStream('zstd')", "zstd"),
        ("new Intl.DurationFormat()", "DurationFormat"),
        ("Intl.Collator('en', { usage: 'search' })", "search"),
        ("Intl.DateTimeFormat().formatRange(0, 1)", "formatRange"),
        ("new Date().toLocaleString('ja-u-ca-japanese')", "japanese"),
        ("new Date().toLocaleString('en', { dayPeriod: 'long' })", "dayPeriod"),
        ("new Intl.RelativeTimeFormat('en-AU', { style: 'short' })", "short relative time"),
        (
            "Intl.DateTimeFormat('en', { timeZone: 'Asia/Seoul', timeZoneName: 'longGeneric' })",
            "Asia/Seoul",
        ),
        ("new Intl.DisplayNames('en', { type: 'script' })", "script"),
    ] {
        let code = format!("try {{ await {code} }} catch (error) {{ return error.message }}");
        let message = run(&pool, &code).await.unwrap();
        assert!(message.contains(name) && message.contains("not supported"), "{code}: {message}");
    }
}

#[tokio::test]
async fn one_chunk_may_decompress_to_more_than_the_heap() {
    // Each repetition is a DEFLATE block of 64 KiB of zeros, and the last two bytes end the data.
    let code = "const block = `ecc101010000008090feafee080a${'0'.repeat(126)}6a000000ffff`;
        const { body } = new Response(Uint8Array.fromHex(`${block.repeat(512)}0300`));
        let bytes = 0;
        for await (const it of body.pipeThrough(new DecompressionStream('deflate-raw'))) bytes += it.length;
        return bytes / 2 ** 20";
    assert_eq!(run(&pool(evaluator()), code).await.unwrap(), "32");
}

#[tokio::test]
async fn brotli_may_decompress_to_more_than_the_heap_but_its_window_counts() {
    let pool = pool(evaluator());
    let count = async |hex: &str| {
        let code = format!(
            "const {{ body }} = new Response(Uint8Array.fromHex('{hex}'));
            let bytes = 0;
            for await (const it of body.pipeThrough(new DecompressionStream('brotli'))) bytes += it.length;
            return bytes / 2 ** 20"
        );
        run(&pool, &code).await
    };
    // The reference encoder makes these of 32 MiB of zeros, with windows of 4 and 16 MiB.
    assert_eq!(count("cbffff3f002400e2b14072effff8ffff078004401c1680eefd1fffffff00900088c302d0bdffcbffff3f001200715800baf77f").await.unwrap(), "32");
    assert_eq!(
        count("cfffff7f002400e2b14072effff3ffff1f8004401c1680eefd3f").await,
        Err(ScriptFailure::Memory)
    );
}

#[tokio::test]
async fn compressors_count_against_the_heap_until_they_end() {
    let pool = pool(evaluator());
    let ended = "for (let i = 0; i < 100; i++)
        await new Response(new Response('a').body.pipeThrough(new CompressionStream('gzip'))).bytes()";
    run(&pool, ended).await.unwrap();
    let open = "Array.from({ length: 100 }, () => new CompressionStream('gzip'))";
    assert_eq!(run(&pool, open).await, Err(ScriptFailure::Memory));
}

#[tokio::test]
async fn a_polyfill_may_replace_an_api_before_it_is_loaded() {
    let code = "globalThis.Intl = 1; return [Intl, (1234.5).toLocaleString('de')]";
    assert_eq!(run(&pool(evaluator()), code).await.unwrap(), r#"[1,"1.234,5"]"#);
}

#[tokio::test]
async fn jose_and_luxon_run_unchanged() {
    let Some(tools) = testkit::tool("ROOST_TEST_HONO") else { return };
    let Some(modules) = testkit::tool("ROOST_TEST_WORKERD") else { return };
    let mut esbuild = Command::new(format!("{tools}/.bin/esbuild"));
    esbuild.args(["--bundle", "--format=esm", "tests/scripts/tokens_and_dates.js"]);
    let pool = pool(script(&crate::web::output(esbuild.env("NODE_PATH", modules))));
    assert_eq!(
        run(&pool, "").await.unwrap(),
        "RS256|ES512|EdDSA|A256GCM|A128CBC-HS256|2026-03-08T12:00:00.000-04:00|Sonntag, 8. März 2026|morgen"
    );
}

#[tokio::test]
async fn no_property_of_a_key_leads_to_its_secret() {
    let code = "const key = await crypto.subtle.generateKey({ name: 'AES-GCM', length: 128 }, false, ['encrypt']);
        const symbols = [key, CryptoKey.prototype].flatMap(Object.getOwnPropertySymbols);
        return [symbols.map((it) => key[it]), Reflect.set(key, 'extractable', true)]";
    assert_eq!(run(&pool(evaluator()), code).await.unwrap(), r#"[["CryptoKey"],false]"#);
}

#[tokio::test]
async fn degenerate_rsa_keys_are_refused_without_a_crash() {
    let code = "const a = { name: 'RSA-PSS', hash: 'SHA-512', saltLength: 0 }, s = crypto.subtle, errors = new Set();
        const note = (promise) => promise.then((it) => it && errors.add('accepted'), (it) => errors.add(it.name));
        const numbers = ['', 'AA', 'AQ', 'Aw', 'Dw', '_'.repeat(344)], data = new Uint8Array(1);
        for (const n of numbers) for (const e of numbers) {
            await note(s.importKey('jwk', { kty: 'RSA', n, e }, a, true, ['verify']).then((it) => s.verify(a, it, data, data)));
            for (const d of numbers.slice(1)) for (const p of numbers)
                await note(s.importKey('jwk', { kty: 'RSA', n, e, d, p, q: p }, a, true, ['sign']).then((it) => s.sign(a, it, data)));
        }
        for (const modulusLength of [0, 1, 8, 17])
            await note(s.generateKey({ ...a, modulusLength, publicExponent: Uint8Array.of(3) }, true, ['sign']));
        return [...errors]";
    assert_eq!(run(&pool(evaluator()), code).await.unwrap(), r#"["DataError","OperationError"]"#);
}
