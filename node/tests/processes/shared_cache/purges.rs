//! Purges, and changes by unsafe methods, hold in the shared cache. `n1` fetches, and `n2` must not find the response.

use std::thread::scope;

use actors::purges::api::PURGES_MAX;
use redis::cmd;
use serde_json::json;
use testkit::{by_day_or_night, wait_until};

use super::server::Redis;
use super::site::Site;

/// Clients that order purges at once.
const OPERATORS: u64 = 32;

#[test]
fn purged_responses_are_not_served() {
    let Some(mut redis) = Redis::started("shared-purges") else { return };
    let mut site = Site::start("shared-purges", &Redis::url(), |_| {});
    let purges = [
        ("/all/a", json!({ "all": true })),
        ("/tag/a", json!({ "tag": "tag" })),
        ("/url/a", json!({ "url": "https://upstream.test/url/a" })),
    ];
    for (path, purge) in purges {
        site.fetch("n1", path);
        site.purge(&purge);
        let again = site.fetch("n2", path);
        let found = site.get("n1", path);
        assert_eq!((found.source(), found.body), ("shared", again.body), "{purge}");
    }
    changes_drop_all_variants(&site);
    a_fetch_from_before_a_purge_is_not_served(&site);
    purges_hold_while_the_server_is_down(&site, &mut redis);
    purges_hold_after_a_restart(&mut site);
}

fn changes_drop_all_variants(site: &Site) {
    let get = |node, it| site.ask(node, "GET /vary/a", &[&format!("Accept-Language: {it}")]);
    for language in ["de", "en"] {
        site.sharing("n1", || get("n1", language));
    }
    site.ask("n1", "PUT /vary/a", &[]);
    for language in ["de", "en"] {
        site.sharing("n2", || get("n2", language));
    }
}

fn a_fetch_from_before_a_purge_is_not_served(site: &Site) {
    scope(|scope| {
        scope.spawn(|| site.get("n1", "/held/a"));
        site.gate.wait();
        site.purge(&json!({ "tag": "held" }));
        site.gate.wait();
    });
    site.fetch("n2", "/held/a");
}

/// The server restarts with its earlier data, which has the same effect as a late write.
fn purges_hold_while_the_server_is_down(site: &Site, redis: &mut Redis) {
    for path in ["/down/a", "/changed/a", "/kept/a"] {
        site.fetch("n1", path);
    }
    redis.run::<()>(&cmd("SAVE"));
    redis.kill();
    site.wait_until_up(false);
    site.purge(&json!({ "tag": "down" }));
    site.ask("n1", "POST /changed/a", &[]);
    redis.start();
    site.wait_until_up(true);
    site.fetch("n2", "/down/a");
    site.fetch("n1", "/changed/a");
    assert_eq!(site.get("n2", "/kept/a").source(), "shared");
}

fn purges_hold_after_a_restart(site: &mut Site) {
    site.fetch("n1", "/old/a");
    site.fetch("n1", "/kept/b");
    site.order(&json!({ "tag": "old" }));
    // The nightly run adds enough purges that the log no longer has that one.
    let each = by_day_or_night(1, PURGES_MAX / OPERATORS);
    let order = || (0..each).for_each(|_| site.order(&json!({ "tag": "other" })));
    scope(|scope| (0..OPERATORS).for_each(|_| drop(scope.spawn(order))));
    site.purge(&json!({ "tag": "other" }));
    assert_eq!(site.get("n2", "/kept/b").source(), "shared");
    site.fetch("n1", "/recent/a");
    site.fetch("n1", "/kept/c");
    site.purge(&json!({ "tag": "recent" }));

    site.cluster.kill("n2");
    wait_until("n2 is ready", || site.api("n2", "GET /readyz", &[], &[]).status == 200);
    site.wait_until_up(true);
    site.fetch("n2", "/old/a");
    site.fetch("n2", "/recent/a");
    assert_eq!(site.get("n2", "/kept/c").source(), "shared");
}
