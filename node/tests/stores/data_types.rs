//! Strings in pages, `HyperLogLog`s, and fields of hashes that expire.

use rig::stores::Site;
use serde_json::json;
use workload::chance::Rng;

#[tokio::test(flavor = "multi_thread")]
async fn a_far_bit_takes_one_page() {
    let (site, mut client) = Site::with(json!({})).await;
    let cases = [
        ("SETBIT seen 100000000 1", "0"),
        ("STRLEN seen", "12500001"),
        ("TYPE seen", "string"),
        ("BITFIELD seen SET i64 7995 -1 OVERFLOW SAT INCRBY u4 7993 99", "[0, 15]"),
        ("BITCOUNT seen 7994 8001 BIT", "8"),
        ("BITPOS seen 1 -70000", "100000000"),
        ("BITPOS seen 0 1000", "8059"),
        (
            "SETBIT seen 536870912 1",
            "-ERR string exceeds maximum allowed size (proto-max-bulk-len) of 64 MiB",
        ),
    ];
    client.check(&cases).await;
    site.await_usage("memory_bytes", |it| (1..3_000).contains(&it)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_of_a_string_change_as_in_memory() {
    let (site, mut client) = Site::with(json!({})).await;
    let mut chance = Rng::of(0, "ranges");
    for tens in [1, 1_000, 13_001] {
        let first = "0123456789".repeat(tens);
        let mut model = first.clone();
        client.call(&["SET", "text", &first]).await;
        client
            .check(&[("SETRANGE text 0 0", &first.len().to_string()), ("COPY text copy", "1")])
            .await;
        for letter in 'a'..='z' {
            let piece = letter.to_string().repeat(1 + chance.index(2_500));
            let (at, from) = (chance.index(model.len() + 3_000), chance.index(model.len()));
            model += &"\0".repeat((at + piece.len()).saturating_sub(model.len()));
            model.replace_range(at..at + piece.len(), &piece);
            let length = client.call(&["SETRANGE", "text", &at.to_string(), &piece]).await;
            assert_eq!(length, model.len().to_string());
            client.check(&[(&format!("GETRANGE text {from} -1"), &model[from..])]).await;
        }
        client.check(&[("GETDEL text", &model), ("GETDEL copy", &first)]).await;
    }
    site.await_usage("memory_bytes", |it| it == 0).await;
}

/// The digests and counts are those that Redis 7.4 replies.
#[tokio::test(flavor = "multi_thread")]
async fn hyperloglogs_have_the_bytes_and_counts_of_redis() {
    let (_site, mut client) = Site::with(json!({})).await;
    for (key, numbers) in [("few", 0..500), ("many", 300..9_000), ("many", 9_000..10_000)] {
        let mut words = vec!["PFADD".to_owned(), key.to_owned()];
        words.extend(numbers.map(|it| format!("visitor:{it}")));
        assert_eq!(client.call(&words).await, "1");
    }
    let digest = r#"EVAL 'return redis.sha1hex(redis.call("GET", KEYS[1]))' 1"#;
    let cases = [
        (&*format!("{digest} few"), "89ac510eac449c76330b4bd21fcda6fc45997c2b"),
        (&*format!("{digest} many"), "0f28935ca4a13faa4272f308d92bab461e51a1a2"),
        ("PFCOUNT few", "499"),
        ("PFCOUNT many", "9659"),
        ("PFMERGE both few many", "OK"),
        ("PFCOUNT both", "9951"),
        ("PFADD both visitor:7", "0"),
        ("APPEND many x", "12305"),
        ("PFCOUNT many", "-WRONGTYPE"),
        ("SETRANGE many 4 \"\\x01\"", "12305"),
        ("PFCOUNT many", "-INVALIDOBJ"),
    ];
    client.check(&cases).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fields_are_swept_wherever_their_hash_has_gone() {
    let (site, mut client) = Site::with(json!({})).await;
    let long = "n".repeat(600);
    let calls = format!(
        "MULTI; HSET a x 1 y 2 {long} 3; HPEXPIRE a 50 FIELDS 3 x y {long}; COPY a b; COPY a kept; RENAME a c; \
         MOVE b 1; HINCRBY kept x 1; HSET kept y 4; EXEC"
    );
    let replies = client.pipeline(calls.split("; ").map(str::to_owned)).await;
    assert_eq!(replies[9], "[3, [1, 1, 1], 1, 1, OK, 1, 2, 0]");
    site.await_usage("keys", |it| it == 1).await;
    let cases = [
        ("HGETALL kept", "[y, 4]"),
        ("HPEXPIREAT kept 9000000000001 NX FIELDS 2 x y", "[-2, 1]"),
        ("HEXPIRETIME kept FIELDS 1 y", "[9000000001]"),
        ("HEXPIRE kept 0 LT FIELDS 1 y", "[2]"),
    ];
    client.check(&cases).await;
    site.await_usage("memory_bytes", |it| it == 0).await;
}
