//! WARC files, read back and checked by warcio.

use std::fs;
use std::io::{Read, read_to_string};
use std::process::Command;

use flate2::read::{GzDecoder, MultiGzDecoder};
use http::{Response, Version};
use web_pages::Warc;

const DATE: &str = "2026-01-02T03:04:05Z";

fn file() -> Vec<u8> {
    let mut warc = Warc::new("a.warc.gz", DATE);
    for (status, body, is_truncated) in
        [(200, "whole", false), (404, "cu", true), (204, "", false), (304, "", false)]
    {
        let response = Response::builder().status(status).version(Version::HTTP_2);
        let response = response.header("transfer-encoding", "chunked").header("content-length", 99);
        let (head, ()) = response.header("etag", "1").body(()).expect("it is valid").into_parts();
        warc.add(&format!("http://h/{status}"), DATE, &head, body.as_bytes(), is_truncated);
    }
    warc.finish()
}

#[test]
fn records_are_framed_and_compressed_singly() {
    let file = file();
    let mut first = String::new();
    GzDecoder::new(&*file).read_to_string(&mut first).unwrap();
    assert_eq!(first.matches("WARC/1.1\r\n").count(), 1);
    let text = read_to_string(MultiGzDecoder::new(&*file)).unwrap();
    for (part, count) in [
        ("WARC/1.1\r\n", 5),
        ("HTTP/1.1 200 OK\r\netag: 1\r\ncontent-length: 5\r\n\r\nwhole\r\n\r\n", 1),
        ("WARC-Truncated: length", 1),
        ("WARC-Type: revisit", 1),
    ] {
        assert_eq!(text.matches(part).count(), count, "{part}");
    }
}

#[test]
fn warcio_verifies_the_digests() {
    let Some(warcio) = testkit::tool("ROOST_TEST_WARCIO") else { return };
    let path = concat!(env!("CARGO_TARGET_TMPDIR"), "/web-pages.warc.gz");
    fs::write(path, file()).unwrap();
    let output = Command::new(warcio).args(["check", "-v", path]).output().unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{report}");
    // It skips the digests of revisit records.
    assert_eq!(report.matches("digest pass").count(), 4, "{report}");
}
