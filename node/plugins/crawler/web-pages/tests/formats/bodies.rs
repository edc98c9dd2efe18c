//! Content codings, sniffing and sitemaps.

use std::io::Read;

use flate2::Compression;
use flate2::read::{DeflateEncoder, GzEncoder, ZlibEncoder};
use web_pages::{DocumentKind, decompress, kind, sitemap};

fn all(mut encoder: impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    encoder.read_to_end(&mut bytes).expect("it reads from memory");
    bytes
}

fn gzip(plain: &[u8]) -> Vec<u8> {
    all(GzEncoder::new(plain, Compression::fast()))
}

#[test]
fn codings_are_undone_within_the_limit() {
    let plain: Vec<_> = (0..5_000).flat_map(|it: u32| it.to_string().into_bytes()).collect();
    for (coding, body) in [
        (None, plain.clone()),
        (Some("GZIP"), gzip(&plain)),
        (Some("deflate"), all(ZlibEncoder::new(&*plain, Compression::fast()))),
        (Some("deflate"), all(DeflateEncoder::new(&*plain, Compression::fast()))),
    ] {
        assert_eq!(decompress(coding, &body, usize::MAX).unwrap(), plain);
        assert_eq!(decompress(coding, &body, 10).unwrap(), &plain[..10]);
        let start = decompress(coding, &body[..body.len() / 2], usize::MAX).unwrap();
        assert!(start.len() > 1_000 && plain.starts_with(&start), "{coding:?}");
    }
    for coding in ["br", "gzip", "deflate"] {
        assert_eq!(decompress(Some(coding), b"<html>not compressed</html>", 100), None, "{coding}");
    }
    let bomb = gzip(&vec![0; 1 << 20]).repeat(1_000);
    assert_eq!(decompress(Some("gzip"), &bomb, 3 << 20).unwrap().len(), 3 << 20);
}

#[test]
fn kinds_are_declared_or_sniffed() {
    for (content_type, body, expected) in [
        (Some("Text/HTML; charset=utf-8"), "", Some(DocumentKind::Html)),
        (Some("text/plain"), "<html>", Some(DocumentKind::Text)),
        (Some("image/png"), "<html>", None),
        (Some("application/octet-stream"), "%PDF-1.4", Some(DocumentKind::Pdf)),
        (None, "\u{FEFF}\n<!DOCTYPE HTML>", Some(DocumentKind::Html)),
        (None, "Words.", Some(DocumentKind::Text)),
        (None, "GIF89a\0", None),
    ] {
        assert_eq!(kind(content_type, body.as_bytes()), expected, "{body}");
    }
}

#[test]
fn sitemaps_are_read() {
    let cases: [(&str, &[&str], &[&str]); 7] = [
        (
            "<urlset><url><loc>\n http://h/?a&amp;b&c </loc></url></urlset>",
            &["http://h/?a&b&c"],
            &[],
        ),
        ("<url><image:loc>/i</image:loc><loc><![CDATA[/a]]></loc></url>", &["http://h/a"], &[]),
        ("<s:sitemapindex><s:sitemap><s:loc>/m</s:loc>", &[], &["http://h/m"]),
        ("<url><loc>/a</loc></x></url><url><loc></loc><loc>/cu", &["http://h/a"], &[]),
        ("\u{FEFF}http://h/a\r\nwords\nhttp://h/b#c", &["http://h/a", "http://h/b"], &[]),
        ("<html><a href='/a'>Not found</a>", &[], &[]),
        ("<!DOCTYPE u [<!ENTITY e 'x'>]><url><loc>/&e;</loc>", &["http://h/&e;"], &[]),
    ];
    for (file, pages, sitemaps) in cases {
        for body in [file.as_bytes(), &gzip(file.as_bytes())] {
            let found = sitemap("http://h/map", body);
            assert_eq!(found.pages, pages, "{file}");
            assert_eq!(found.sitemaps, sitemaps, "{file}");
        }
    }
    for entry in ["http://h/\n", "<url><loc>/</loc></url>"] {
        assert_eq!(sitemap("http://h/", entry.repeat(50_001).as_bytes()).pages.len(), 50_000);
    }
}
