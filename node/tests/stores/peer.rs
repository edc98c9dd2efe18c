//! Random commands get the replies that a real `redis-server` gives, and leave no row behind.

use std::process::Stdio;

use rig::stores::{Client, Site};
use serde_json::json;
use testkit::folder;
use tokio::net::UnixStream;
use tokio::process::Command;
use workload::chance::Rng;

/// Calls, with a key of each type (`L` to `X`) or of any (`K`), a word (`w`), an index (`i`), a count (`n`), a score
/// (`f`), a bound of scores (`b`), and the id of an entry (`e`). `a|b` is one of both, where `+` means a space. Hashes
/// whose fields expire (`F`), places (`G`, with `x`, `y` and a distance `r`) and sketches (`P`) have keys of their own.
const CALLS: &str = "SET T|K w |NX|XX|GET|KEEPTTL; GET T; APPEND T w; INCRBY T i; GETRANGE T i i; SETRANGE T n w; STRLEN T; \
    DEL K; EXISTS K K; TYPE K; RENAME|RENAMENX|COPY K K; EXPIRE K 9000 |NX|XX; PERSIST K; DBSIZE; MGET K K; \
    LPUSH|RPUSH L w w w; RPUSH L w w w w; LPUSHX L w; LPOP|RPOP L |n; LINSERT L BEFORE|AFTER w w; LREM L i w; LTRIM L n i; \
    LRANGE L i i; LRANGE L 0 -1; LINDEX L i; LSET L i w; LPOS L w |RANK+i|COUNT+n|MAXLEN+n; LMOVE L L LEFT|RIGHT LEFT|RIGHT; \
    LMPOP 2 L L LEFT|RIGHT |COUNT+n; SORT L|Z ALPHA |DESC |LIMIT+n+i; \
    HSET H w w w w; HSETNX H w w; HDEL H w; HGETALL|HKEYS|HVALS|HLEN H; HMGET H w w; HINCRBY H w i; HINCRBYFLOAT H w f; \
    SADD S w w; SREM S w; SCARD S; SMISMEMBER S w w; SMOVE S S w; SINTERSTORE|SUNIONSTORE|SDIFFSTORE S S S; SORT S ALPHA; \
    ZADD Z |NX|XX|GT|LT |CH f w f w; ZADD Z f w f w f w; ZINCRBY Z f w; ZREM Z w; ZRANK|ZREVRANK|ZSCORE Z w; ZCOUNT Z b b; \
    ZRANGE Z i i |REV WITHSCORES; ZRANGE Z b b BYSCORE |REV |LIMIT+n+i; ZPOPMIN|ZPOPMAX Z |n; ZREMRANGEBYSCORE Z b b; \
    ZREMRANGEBYRANK Z i i; ZUNIONSTORE|ZINTERSTORE Z 2 Z Z|S |WEIGHTS+i+i |AGGREGATE+MAX; ZDIFF 2 Z Z WITHSCORES; \
    XADD X |MAXLEN+n 1-* w w; XADD X 1-* w w; XDEL X e; XTRIM X MINID e; XRANGE X - e|+ |COUNT+n; XREAD STREAMS X e; \
    XGROUP CREATE X g 0|$ MKSTREAM; XGROUP DELCONSUMER X g w; XREADGROUP GROUP g w |COUNT+1 STREAMS X >|0; XACK X g e e; \
    XPENDING X g; XCLAIM X g w 0 e e; XAUTOCLAIM X g w 0 e JUSTID; \
    SETBIT T n|7999|20001 0|1; GETBIT T n|20001; SETRANGE T 2999 w; BITCOUNT T |i+i|i+i+BIT; BITPOS T 0|1 |i|i+i|i+i+BIT; \
    BITOP AND|OR|XOR T T K; BITOP NOT T T; \
    BITFIELD T |OVERFLOW+SAT|OVERFLOW+FAIL SET|INCRBY u2|i3|i64|u63 n|#2|23990 i GET i13 n; BITFIELD_RO T GET u9 n; \
    PFADD P |w|w+e+i; PFCOUNT P |P|K; PFMERGE P |P; HSET F w w w w; HDEL|HGET F w; HLEN F; COPY F F REPLACE; \
    HEXPIREAT F 1|9000000000|9000000001 |NX|XX|GT|LT FIELDS 2 w w; HEXPIRETIME|HPEXPIRETIME|HPERSIST F FIELDS 2 w w; \
    HSCAN H 0 MATCH a |NOVALUES; XREAD STREAMS X +; XINFO GROUPS X; GEOADD G |NX|XX |CH x y w x y w; GEOPOS|GEOHASH G w w; \
    GEODIST G w w |km|mi|ft; \
    GEOSEARCH G FROMMEMBER+w|FROMLONLAT+x+y BYRADIUS+r+km|BYBOX+r+r+mi |ASC|DESC|COUNT+n+ANY |WITHDIST |WITHCOORD |WITHHASH; \
    GEOSEARCHSTORE G G FROMLONLAT x y BYRADIUS r km; GEORADIUS G x y r km |WITHDIST|STORE+G; GEORADIUSBYMEMBER_RO G w r km; \
    ZRANGESTORE Z Z i i |REV; ZMPOP 2 Z Z MIN|MAX |COUNT+n; ZREVRANGEBYSCORE Z b b |LIMIT+i+i; ZRANK|ZREVRANK Z w WITHSCORE; \
    ZINCRBY Z 0.1|1e-7|1e21 w; PUBLISH|SPUBLISH w w; ROLE";

fn draw(template: &str, chance: &mut Rng) -> String {
    let mut words = Vec::new();
    for part in template.split(' ') {
        let chosen = *chance.pick(&part.split('|').collect::<Vec<_>>());
        for word in if chosen == "+" { vec!["+"] } else { chosen.split('+').collect() } {
            words.push(match word {
                "K" => {
                    format!("{}{}", chance.pick(&["T", "L", "H", "S", "Z", "X"]), chance.below(2))
                }
                "T" | "L" | "H" | "S" | "Z" | "X" | "F" | "G" | "P" => {
                    format!("{word}{}", chance.below(2))
                }
                "w" => (*chance.pick(&["a", "b", "c", "dd", "e", "\"\"", "1", "-7"])).to_owned(),
                "i" => (chance.below(17).cast_signed() - 8).to_string(),
                "n" => chance.below(6).to_string(),
                "f" => (*chance.pick(&["0", "1", "-2.5", "3", "0.25"])).to_owned(),
                "b" => (*chance.pick(&["-inf", "+inf", "0", "(0", "1", "(3"])).to_owned(),
                "e" => format!("1-{}", chance.below(12)),
                "x" => {
                    (*chance.pick(&["13.36", "13.4", "-0.1", "179.9", "-179.9", "181"])).to_owned()
                }
                "y" => (*chance.pick(&["38.11", "37.5", "38.2", "0.03", "-70", "86"])).to_owned(),
                "r" => (*chance.pick(&["0", "5", "200", "3000", "30000"])).to_owned(),
                _ => word.to_owned(),
            });
        }
    }
    words.join(" ")
}

/// Normalizes a reply: an error is reduced to its code, and zero loses its sign.
fn essence(reply: &str) -> String {
    let is_error = reply.starts_with('-') && reply.contains(' ');
    if is_error {
        reply.split(' ').next().unwrap_or_default().to_owned()
    } else {
        reply.replace(" -0,", " 0,").replace(" -0]", " 0]")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replies_are_those_of_redis() {
    let Some(program) = testkit::tool("ROOST_TEST_REDIS_7_4") else { return };
    let socket = folder("stores-peer").join("s");
    let mut command = Command::new(program);
    command
        .args(["--port", "0", "--save", "", "--unixsocket", "s"])
        .current_dir(socket.parent().unwrap());
    let _server = command.stdout(Stdio::null()).kill_on_drop(true).spawn().unwrap();
    testkit::wait_until("redis-server listens", || {
        std::os::unix::net::UnixStream::connect(&socket).is_ok()
    });
    let mut peer = Client::new(UnixStream::connect(&socket).await.unwrap());
    let (site, mut client) = Site::with(json!({})).await;

    let templates: Vec<_> = CALLS.split("; ").collect();
    for seed in 0..testkit::by_day_or_night(10, 500) {
        let mut chance = Rng::of(seed, "commands");
        let mut calls: Vec<_> = (0..1_000)
            .map(|_| draw(templates[chance.index(templates.len())], &mut chance))
            .collect();
        calls.push("FLUSHALL".to_owned());
        let (ours, theirs) =
            (client.pipeline(calls.clone()).await, peer.pipeline(calls.clone()).await);
        for (at, call) in calls.iter().enumerate() {
            assert_eq!(essence(&ours[at]), essence(&theirs[at]), "seed {seed}, call {at}: {call}");
        }
    }
    site.await_usage("memory_bytes", |it| it == 0).await;
}
