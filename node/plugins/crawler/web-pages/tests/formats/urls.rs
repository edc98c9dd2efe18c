//! Normal form, traps and patterns.

use web_pages::{URL_BYTES_MAX, is_trap, normalize, pattern};

const BASE: Option<&str> = Some("http://h/d/e");

#[test]
fn urls_are_normalised() {
    let long = "x".repeat(URL_BYTES_MAX);
    for (url, expected) in [
        ("HTTP://H:80/a/../b#c", Some("http://h/b")),
        (" //other:8080 ", Some("http://other:8080/")),
        ("https://한국.kr:443", Some("https://xn--3e0b707e.kr/")),
        ("%7e%2f%ed%95%9c/한", Some("http://h/d/~%2F%ED%95%9C/%ED%95%9C")),
        ("/a b|100%?q={\"}", Some("http://h/a%20b%7C100%25?q=%7B%22%7D")),
        ("/?z=1&utm_source=x&&a=%26&PHPSESSID=1&sid=7", Some("http://h/?z=1&a=%26&sid=7")),
        ("/a;v=1;jsessionid=F00?fbclid=1", Some("http://h/a;v=1")),
        ("/a/b/..;jsessionid=1", Some("http://h/a/")),
        ("mailto:a@h", None),
        ("file:///a", None),
        ("http://user@h/", None),
        ("http://a{b/", None),
        (&long, None),
    ] {
        assert_eq!(normalize(url, BASE).as_deref(), expected, "{url}");
    }
    assert_eq!(normalize("/a", None), None);
}

#[test]
fn normalisation_is_idempotent() {
    let pieces = ["/", ".", "%", "%2e", "2", "?", "&", ";", ";cfid", "'", "\\", " ", "한", "%5Fga"];
    for number in 0..pieces.len().pow(4) {
        let url: String =
            (0..4).map(|it| pieces[number / pieces.len().pow(it) % pieces.len()]).collect();
        let once = normalize(&format!("/a/{url}"), BASE).unwrap();
        assert_eq!(normalize(&once, None), Some(once), "{url}");
    }
}

#[test]
fn traps_are_detected() {
    let deep = "/1".repeat(25);
    for (path, expected) in [
        ("/", false),
        ("/rust/rust/", false),
        ("/2011/11/11/11", false),
        ("/a?tag=1&tag=2&tag=3&tag=4", false),
        ("/x/a/a/a", true),
        ("/a/1/a/1/a/1/b", true),
        ("/a/b/a/c/a/d/a", true),
        ("/a?p=1&p=1&p=1", true),
        (&deep, true),
    ] {
        assert_eq!(is_trap(&format!("http://h{path}")), expected, "{path}");
    }
}

#[test]
fn patterns_ignore_numbers_ids_and_values() {
    for (a, b, expected) in [
        ("h/2024/1/p7.html", "h/1999/12/p345.html", true),
        ("h/c/0a1b2c3d4e", "h/c/ffee99aa77", true),
        ("h/123e4567-e89b-12d3-a456-426614174000", "h/00000000-aaaa-4bbb-8ccc-dddddddddddd", true),
        ("h/s?q=a&page=1", "h/s?page=2&q=b", true),
        ("h/s?q=a", "h/s?r=a", false),
        ("h/top-10-cats-of-the-year", "h/top-10-dogs-of-the-year", false),
        ("h/%ED%95%98", "h/%ED%95%99", false),
        ("h1/", "h2/", false),
    ] {
        assert_eq!(
            pattern(&format!("http://{a}")) == pattern(&format!("http://{b}")),
            expected,
            "{a}"
        );
    }
    assert_eq!(pattern("http://h/a/1?b=2"), 3_076_068_309_735_891_626, "the hash is stored");
}
