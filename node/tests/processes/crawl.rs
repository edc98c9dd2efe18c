//! A crawl of a real cluster, whose nodes are killed; PDF; and the exit code of `roost crawls start`.

use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use testkit::{MockSite, MockSiteRequest, curl, program, wait_until};

use crate::cluster::{Cluster, LEADER};

const PAGES: u32 = 60;

/// The process that reads it fails, and the crawl continues.
const BROKEN_PDF: &str = "%PDF-1.4\n1 0 obj";

#[test]
fn a_crawl_stays_polite_and_whole_across_kills() {
    let mut cluster =
        Cluster::with("crawl", 3, &[("CRAWLER", "{allowed_networks = '127.0.61.0/24'}")]);
    cluster.settle();
    let serve = |mut visit: MockSiteRequest| match visit.path[1..].parse::<u32>() {
        Ok(PAGES) => visit.respond(200, "Content-Type: application/pdf\r\n", BROKEN_PDF),
        Ok(page) => {
            let links = (1..=8).map(|it| format!("<a href=/{}></a>", (page * 8 + it).min(PAGES)));
            visit.html(&format!("{page}{}", links.collect::<Vec<_>>().concat()));
        }
        Err(_) => visit.respond(404, "", ""),
    };
    let sites = [1, 2, 3, 4].map(|host| MockSite::start(host, serve));
    let seeds = sites.each_ref().map(|it| format!("{}/0", it.url));
    cluster.operate(
        &[
            &["crawls", "start", "--pause-ms", "100", "--no-wait"],
            &seeds.each_ref().map(|it| &**it)[..],
        ]
        .concat(),
    );
    for (node, requests) in [(LEADER, 5), ("n3", 25)] {
        wait_until("the crawl goes on", || sites[0].requests().len() > requests);
        cluster.kill(node);
    }
    let crawl = || {
        let listed = cluster.operate(&["crawls", "list", "--json"]);
        serde_json::from_str::<Value>(&listed).unwrap()["items"][0].take()
    };
    wait_until("the crawl is done", || crawl()["state"] == "done");
    let counts = &crawl()["counts"];
    assert!(counts["stored"] == 4 * PAGES && counts["failed"] == 4, "{counts}");
    assert!(sites.iter().all(|it| it.gap_min() >= Duration::from_millis(100)));
}

#[test]
fn a_pdf_is_found_and_a_crawl_without_a_page_fails_the_command() {
    let cluster =
        Cluster::with("crawl-pdf", 1, &[("CRAWLER", "{allowed_networks = '127.0.61.0/24'}")]);
    let site = MockSite::start(5, |mut visit| match &*visit.path {
        "/bird" => visit.respond(200, "", include_bytes!("kingfisher.pdf")),
        _ => visit.respond(404, "", ""),
    });
    let (node, pdf) = (cluster.url("n1"), format!("{}/bird", site.url));
    assert!(
        cluster
            .operate(&["crawls", "start", &pdf, "--search", "--pause-ms", "0"])
            .contains("done: 1 stored")
    );
    let search = format!("{node}/v2/search?kind=page&q=kingfisher");
    let runtime = tokio::runtime::Runtime::new().unwrap();
    wait_until("the PDF is found", || runtime.block_on(curl(&[&search])).contains(&pdf));

    let crawl = [
        "crawls",
        "start",
        &site.url,
        "--pause-ms",
        "0",
        "--to",
        &node,
        "--config",
        &cluster.config(),
    ];
    let output = Command::new(program("roost")).args(crawl).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && errors.contains("/: status 404"), "{output:?}");
}
