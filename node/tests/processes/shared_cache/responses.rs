//! A response that one node has fetched from an upstream is a cache hit on the other.

use std::fs;
use std::path::Path;

use redis::{Cmd, cmd};

use super::server::Redis;
use super::site::Site;

#[test]
fn nodes_of_one_cluster_share_responses() {
    let Some(redis) = Redis::started("shared-responses") else { return };
    let site = Site::start("shared-responses", &Redis::url(), |_| {});
    age_is_carried_along(&site);
    variants_stay_apart(&site);
    only_small_fresh_public_responses_are_shared(&site, &redis);
    for key in redis.keys() {
        assert!((1..=86_400).contains(&redis.run::<i64>(&Cmd::ttl(&key))), "{key}");
        let value: Vec<u8> = redis.run(&Cmd::get(&key));
        assert!(!String::from_utf8_lossy(&value).contains("max-age"), "it is not encrypted");
    }
    wrong_values_are_misses(&site, &redis);

    // The same name and secret, as when a cluster is wiped and founded again.
    site.fetch("n1", "/ours/a");
    let name = "shared-responses-other";
    let other = Site::start(name, &Redis::url(), |_| {
        let data = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        fs::create_dir_all(&data).unwrap();
        fs::copy(site.cluster.secret(), data.join("secret")).unwrap();
    });
    other.fetch("n1", "/ours/a");
    assert_eq!(site.get("n2", "/ours/a").body, site.get("n1", "/ours/a").body);
}

fn age_is_carried_along(site: &Site) {
    let fetched = site.fetch("n1", "/aged/a");
    let found = site.get("n2", "/aged/a");
    assert_eq!((found.source(), &found.body), ("shared", &fetched.body));
    let age: u64 = found.header("age").parse().expect("a number");
    assert!((1_000..2_000).contains(&age), "{found:?}");
    assert_eq!(site.get("n2", "/aged/a").source(), "local");
    assert_eq!([site.count("n1", "miss"), site.count("n2", "hit")], [1, 1]);
    assert_eq!(site.metric("n2", "roost_cache_requests_total{result=\"shared\"}"), 1);

    let fetched = site.fetch("n1", "/range/a");
    let part = site.ask("n2", "GET /range/a", &["Range: bytes=1-3"]);
    assert_eq!((part.source(), &*part.body), ("shared", &fetched.body[1..4]));
}

fn variants_stay_apart(site: &Site) {
    let get = |node, it| site.ask(node, "GET /vary/a", &[&format!("Accept-Language: {it}")]);
    let fetched = ["de", "en", "ko"].map(|it| (it, site.sharing("n1", || get("n1", it)).body));
    for (language, body) in fetched.into_iter().rev() {
        let found = get("n2", language);
        assert_eq!((found.source(), found.body), ("shared", body));
    }
}

fn only_small_fresh_public_responses_are_shared(site: &Site, redis: &Redis) {
    let keys = redis.keys().len();
    for path in ["/private/a", "/cookie/a", "/large/a", "/stale/a"] {
        assert_ne!(site.get("n1", path).body, site.get("n2", path).body, "{path}");
    }
    // The upstream confirms it, and gives it a lifetime.
    let validated = site.fetch("n1", "/stale/a");
    let found = site.get("n2", "/stale/a");
    assert_eq!((found.source(), found.body), ("shared", validated.body));
    assert_eq!(redis.keys().len(), keys + 1);
}

fn wrong_values_are_misses(site: &Site, redis: &Redis) {
    let paths = ["/swapped/a", "/damaged/a", "/foreign/a", "/list/a"];
    redis.run::<()>(&cmd("FLUSHALL"));
    let [swapped, damaged, foreign, list] = paths.map(|path| {
        let before = redis.keys();
        site.fetch("n1", path);
        redis.keys().into_iter().find(|it| !before.contains(it)).expect("it is written")
    });
    let mut value: Vec<u8> = redis.run(&Cmd::get(&damaged));
    redis.run::<()>(&Cmd::set(&swapped, &value));
    value[20] ^= 1;
    redis.run::<()>(&Cmd::set(&damaged, &value));
    redis.run::<()>(&Cmd::set(&foreign, "a"));
    redis.run::<()>(&Cmd::del(&list));
    redis.run::<()>(&Cmd::lpush(&list, "a"));
    for path in &paths[..3] {
        site.fetch("n2", path);
    }
    assert_eq!(site.get("n2", "/list/a").source(), "origin");
}
