//! A crawl of a real cluster, whose nodes are killed.

use std::time::Duration;

use rig::Site;
use serde_json::Value;
use testkit::wait_until;

use crate::cluster::Cluster;

const PAGES: u32 = 60;

/// The process that reads it fails, and the crawl goes on.
const BROKEN_PDF: &str = "%PDF-1.4\n1 0 obj";

#[test]
fn a_crawl_stays_polite_and_whole_across_kills() {
    let mut cluster =
        Cluster::with("crawl", 3, &[("CRAWLER", "{allowed_networks = '127.0.61.0/24'}")]);
    let serve = |mut visit: rig::Visit| match visit.path[1..].parse::<u32>() {
        Ok(PAGES) => visit.respond(200, "Content-Type: application/pdf\r\n", BROKEN_PDF),
        Ok(page) => {
            let links = (1..=8).map(|it| format!("<a href=/{}></a>", (page * 8 + it).min(PAGES)));
            visit.html(&format!("{page}{}", links.collect::<Vec<_>>().concat()));
        }
        Err(_) => visit.respond(404, "", ""),
    };
    let sites = [1, 2, 3, 4].map(|host| Site::start(host, serve));
    let seeds = sites.each_ref().map(|it| format!("{}/0", it.url));
    cluster.operate(
        &[&["crawl", "--pause-ms", "100", "--no-wait"], &seeds.each_ref().map(|it| &**it)[..]]
            .concat(),
    );
    for (node, requests) in [("n2", 5), ("n3", 25)] {
        wait_until("the crawl goes on", || sites[0].requests().len() > requests);
        cluster.kill(node);
    }
    let crawl = || {
        serde_json::from_str::<Value>(&cluster.operate(&["crawl", "--json"])).unwrap()["crawls"][0]
            .take()
    };
    wait_until("the crawl is done", || crawl()["state"] == "done");
    let counts = &crawl()["counts"];
    assert!(counts["stored"] == 4 * PAGES && counts["failed"] == 4, "{counts}");
    assert!(sites.iter().all(|it| it.gap_min() >= Duration::from_millis(100)));
}
