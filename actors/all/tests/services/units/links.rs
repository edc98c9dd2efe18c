//! Unit tests of the service `links`.

mod code {
    use links::links::code::{DRAWN_CHARS, LinkCode};

    #[test]
    fn codes_are_checked() {
        let (longest, too_long) = ("a".repeat(64), "a".repeat(65));
        let cases = [("a", true), ("Z-9_z", true), ("", false), ("a b", false), ("a/b", false)];
        let cases = cases.into_iter().chain([("é", false), (&*longest, true), (&*too_long, false)]);
        for (text, expected) in cases {
            assert_eq!(text.parse::<LinkCode>().is_ok(), expected, "{text}");
        }
    }

    #[test]
    fn drawn_codes_are_codes_of_one_length() {
        for bits in [0, 1, 61, 62, u64::MAX] {
            let code = LinkCode::drawn(bits).to_string();
            assert_eq!((code.len(), code.parse()), (DRAWN_CHARS, Ok(LinkCode::drawn(bits))));
        }
        assert_ne!(LinkCode::drawn(1), LinkCode::drawn(2));
    }
}

mod visit {
    use links::links::visit::{HOSTS_MAX, LinkVisitor, VisitCounts, VisitorDevice};

    #[test]
    fn visitors_are_told_apart() {
        let phone =
            "Mozilla/5.0 (iPhone; CPU iPhone OS 17_0 like Mac OS X) Mobile/15E148 Safari/604.1";
        let cases = [
            (phone, VisitorDevice::Phone),
            (
                "Mozilla/5.0 (Linux; Android 14; Pixel 8) Chrome/120 Mobile Safari/537.36",
                VisitorDevice::Phone,
            ),
            (
                "Mozilla/5.0 (Linux; Android 14; SM-X900) Chrome/120 Safari/537.36",
                VisitorDevice::Tablet,
            ),
            ("Mozilla/5.0 (iPad; CPU OS 17_0 like Mac OS X)", VisitorDevice::Tablet),
            ("Mozilla/5.0 (Windows NT 10.0; Win64; x64) Firefox/121.0", VisitorDevice::Computer),
            (
                "Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)",
                VisitorDevice::Bot,
            ),
            ("curl/8.5.0", VisitorDevice::Bot),
            ("", VisitorDevice::Bot),
            ("SmartTV/1.0", VisitorDevice::Other),
        ];
        for (agent, expected) in cases {
            assert_eq!(LinkVisitor::of(Some(agent), None).device, expected, "{agent}");
        }
    }

    #[test]
    fn referrers_are_hosts() {
        let cases = [
            (None, ""),
            (Some("https://www.Example.org/a?b"), "example.org"),
            (Some("https://a.b:8443/c"), "a.b"),
            (Some("android-app://com.example/"), "com.example"),
            (Some("about:blank"), ""),
            (Some("https://a b/"), ""),
        ];
        for (referrer, expected) in cases {
            assert_eq!(LinkVisitor::of(None, referrer).referrer, expected, "{referrer:?}");
        }
    }

    #[test]
    fn tallies_add_up_within_their_bounds() {
        let mut tally = VisitCounts::default();
        for number in 0..1_000 {
            let visitor =
                LinkVisitor { device: VisitorDevice::Phone, referrer: number.to_string() };
            tally.add(VisitCounts::of(&visitor));
        }
        tally.add(VisitCounts::of(&LinkVisitor {
            device: VisitorDevice::Bot,
            referrer: "b".into(),
        }));
        assert_eq!((tally.visits(), tally.bots, tally.referrers.len()), (1_000, 1, HOSTS_MAX));
        assert_eq!(tally.referrers.iter().map(|it| it.1).sum::<u64>(), 1_000);
    }
}
