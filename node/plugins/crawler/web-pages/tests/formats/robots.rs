//! Verdicts of RFC 9309, and the compact form.

use std::time::Duration;

use web_pages::Robots;

fn allows(file: &str, path: &str) -> bool {
    let (robots, url) = (Robots::parse(file.as_bytes()), format!("http://h{path}"));
    let stored = Robots::parse(robots.compact().as_bytes());
    assert_eq!((stored.allows(&url), stored.delay()), (robots.allows(&url), robots.delay()));
    robots.allows(&url)
}

#[test]
fn rules_match() {
    for (rules, path, expected) in [
        ("Allow: /p\nDisallow: /p/q", "/p/q/r", false),
        ("Allow: /p\nDisallow: /p", "/p", true),
        ("Disallow: /*.zip$", "/p/q.zip", false),
        ("Disallow: /*.zip$", "/q.zip?r", true),
        ("Disallow: /q.zip$", "/p/q.zip", true),
        ("Disallow: /p*p$", "/p", true),
        ("Disallow: /$", "/", false),
        ("Disallow: /p*q", "/r/p/q", true),
        ("Disallow:", "/p", true),
        ("disallow : /p # Why.", "/p", false),
        ("Disallow: /글", "/%EA%B8%80", false),
        ("Disallow: /%ea%b8%80", "/%EA%B8%80", false),
        ("Disallow: /%70q", "/pq", false),
        ("Disallow: /p%2A%24", "/p*$", false),
        ("Disallow: /p%2Fq", "/p/q", true),
        ("Disallow: /*?sort=", "/p?sort=up", false),
        ("Disallow: /", "/robots.txt", true),
        ("Sitemap: http://h/map\nDisallow: /p", "/p", false),
        ("Disallow: /\nAllow: /p/index.html", "/p/", false),
    ] {
        assert_eq!(allows(&format!("User-agent: *\n{rules}"), path), expected, "{rules}");
    }
}

#[test]
fn our_group_is_chosen() {
    for (file, expected) in [
        ("User-agent: *\nDisallow: /\nUser-agent: roost\nDisallow:", true),
        (
            "User-agent: roost\nAllow: /q\nUser-agent: b\nAllow: /p\nUser-agent: roost\nDisallow: /p",
            false,
        ),
        ("User-agent: RoOsT/1.0\nUser-agent: b\nDisallow: /", false),
        ("User-agent: roos\nUser-agent: rooster\nDisallow: /", true),
        ("\u{FEFF}User-agent: *\r\nDisallow: /p", false),
        ("User-agent: *\rDisallow: /p\r", false),
        ("Disallow: /p\nUser-agent: b\nDisallow: /", true),
        ("<html>Not found</html>", true),
    ] {
        assert_eq!(allows(file, "/p"), expected, "{file}");
    }
}

#[test]
fn delay_and_sitemaps_are_read() {
    for (delay, millis) in [
        ("2.5", Some(2_500)),
        ("1e9", Some(86_400_000)),
        ("-1", None),
        ("NaN", None),
        ("soon", None),
    ] {
        let file = format!("Sitemap: HTTP://h/map\nUser-agent: *\nCrawl-delay: {delay}");
        let robots = Robots::parse(file.as_bytes());
        assert_eq!(robots.delay(), millis.map(Duration::from_millis), "{delay}");
        assert_eq!(robots.sitemaps(), ["http://h/map"]);
        assert!(allows(&file, "/"));
    }
}

#[test]
fn large_files_are_bounded() {
    let padded = |bytes| format!("User-agent: *\n{}\nDisallow: /private\n", "#".repeat(bytes));
    assert!(!allows(&padded(511_000), "/private"));
    assert!(allows(&padded(512_000 - 26), "/private"));
    let expanding = format!("Disallow: /{}\n", "글".repeat(100)).repeat(1_000);
    allows(&format!("User-agent: *\n{expanding}Disallow: /p"), "/p");
    let stars = format!("User-agent: *\nDisallow: /{}b", "*a".repeat(500));
    assert!(allows(&stars, &format!("/{}", "a".repeat(1_900))));
}
