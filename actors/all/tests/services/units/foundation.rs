//! Unit tests of the modules of `base` that all services use.

mod custom {
    use base::custom::Custom;

    fn sized(bytes: usize) -> String {
        format!(r#"{{"a":"é{}"}}"#, "x".repeat(bytes - 10))
    }

    fn nested(depth: usize) -> String {
        format!(r#"{{"a":{}{}}}"#, "[".repeat(depth - 1), "]".repeat(depth - 1))
    }

    #[test]
    fn objects_come_back_unchanged() {
        let cases = [
            "{}",
            r#"{"":null,"a":[true,{},[],"1"],"b":"</script><b>\u0000😀"}"#,
            r#"{"a":[9007199254740991,-9007199254740991,0.1,19.99,1.0,5e-324]}"#,
            r#"{"size":"M, \"L\"","price":19.90,"count":1e2,"rate":0.12345678901234567891}"#,
            &sized(8_192),
            &nested(16),
        ];
        for json in cases {
            assert_eq!(serde_json::to_string(&json.parse::<Custom>().unwrap()).unwrap(), json);
        }
    }

    #[test]
    fn refusals_name_the_limit() {
        let cases = [
            ("[]", "expected a map"),
            (r#""{}""#, "expected a map"),
            (r#"{"a":9007199254740992}"#, "2^53"),
            (r#"{"a":[{"b":-9007199254740993}]}"#, "2^53"),
            (r#"{"a":123456789012345678901234567890}"#, "2^53"),
            (r#"{"a":{"$serde_json::private::RawValue":"1"}}"#, "reserved"),
            (&sized(8_193), "8193 bytes"),
            (&nested(17), "16 levels"),
        ];
        for (json, expected) in cases {
            let error = json.parse::<Custom>().unwrap_err().to_string();
            assert!(error.contains(expected), "{json}: {error}");
        }
    }
}

mod page {
    use base::page::{PageLimit, fill};
    use entity::Caller;

    use crate::units::lone::run_scripted;

    fn limit_of(items: u32) -> PageLimit {
        items.try_into().expect("within the limit")
    }

    #[test]
    fn a_page_is_filled_with_what_is_not_left_out() {
        // Only every third number is shown.
        let numbers = async |cursor: Option<u32>, limit: PageLimit| {
            let from = cursor.map_or(1, |it| it + 1);
            let to = (from + u32::from(limit) - 1).min(30);
            let shown = (from..=to).filter(|it| it % 3 == 0).collect::<Vec<_>>();
            Ok((shown, Some(to).filter(|it| *it < 30)))
        };
        let cases = [
            (None, 2, vec![3, 6], Some(6)),
            (Some(6), 1, vec![9], Some(9)),
            (Some(24), 10, vec![27, 30], None),
        ];
        for (cursor, limit, expected, next) in cases {
            let found =
                run_scripted(&Caller::Anyone, [], |_| fill(cursor, limit_of(limit), numbers));
            assert_eq!(found, Ok(Ok((expected, next))), "{cursor:?}");
        }
        let nothing = async |cursor: Option<u32>, _| {
            Ok((Vec::<u32>::new(), Some(cursor.map_or(1, |it| it + 1))))
        };
        let found = run_scripted(&Caller::Anyone, [], |_| fill(None, limit_of(1), nothing));
        assert_eq!(found, Ok(Ok((Vec::new(), Some(5)))), "it ends although nothing is shown");
    }

    #[test]
    fn limits_are_checked() {
        let cases = [(0, None), (1, Some(1)), (100, Some(100)), (101, None)];
        for (items, expected) in cases {
            assert_eq!(PageLimit::try_from(items).ok().map(PageLimit::items), expected, "{items}");
        }
    }

    #[test]
    fn a_page_fills_up() {
        let cases = [(0, Some(2)), (1, Some(1)), (2, None), (3, None)];
        for (items, expected) in cases {
            assert_eq!(limit_of(2).left(items).map(PageLimit::items), expected, "{items}");
        }
    }
}

mod text {
    use base::text::{is_blank, read_hex};

    #[test]
    fn a_text_needs_a_visible_character() {
        let blank = [
            "",
            " \r\n\t",
            "\u{A0}\u{3000}",
            "\0\u{7F}\u{85}",
            "\u{AD}",
            "\u{200B}\u{200D}",
            "\u{2060}",
            "\u{FEFF}",
            "\u{115F}\u{1160}\u{3164}\u{FFA0}",
            "\u{202E}",
            "\u{FE0F}",
            "\u{2800}",
            "\u{E0041}",
        ];
        assert!(blank.iter().all(|it| is_blank(it)));
        // An accent, a flag and an Arabic sign that is a format character are drawn.
        let visible = ["a", "\u{200B}.", "글", "❤\u{FE0F}", "\u{301}", "\u{1F1F0}", "\u{6DD}"];
        assert!(!visible.iter().any(|it| is_blank(it)));
    }

    #[test]
    fn only_full_lower_case_hexadecimal_is_read() {
        let cases = [
            ("00ff", Some([0, 255])),
            ("00f", None),
            ("00FF", None),
            ("00ff00", None),
            ("0g00", None),
        ];
        for (text, expected) in cases {
            assert_eq!(read_hex::<2>(text), expected, "{text}");
        }
    }
}

mod url {
    use base::url::{URL_CHARS_MAX, UrlError, normalize};

    #[test]
    fn addresses_are_read_as_people_paste_them() {
        let cases = [
            ("https://example.org", Ok("https://example.org")),
            (" HTTP://Example.ORG/A?b=c#d ", Ok("http://example.org/A?b=c#d")),
            ("https://ko.wikipedia.org/wiki/새", Ok("https://ko.wikipedia.org/wiki/%EC%83%88")),
            ("https://a.b/c d\"e", Ok("https://a.b/c%20d%22e")),
            ("https://a.b/\r\nSet-Cookie: x", Ok("https://a.b/%0D%0ASet-Cookie:%20x")),
            ("http://[::1]:8080/a", Ok("http://[::1]:8080/a")),
            ("http://a.b:80?c", Ok("http://a.b:80?c")),
            ("javascript:alert(1)", Err(UrlError::Scheme)),
            ("ftp://a.b", Err(UrlError::Scheme)),
            ("example.org", Err(UrlError::Scheme)),
            ("https://", Err(UrlError::Host)),
            ("https:///a", Err(UrlError::Host)),
            ("https://user:pass@a.b", Err(UrlError::Host)),
            ("https://a.b:0", Err(UrlError::Host)),
            ("https://a.b:99999", Err(UrlError::Host)),
            ("https://a b.c", Err(UrlError::Host)),
            ("https://새.kr", Err(UrlError::Host)),
        ];
        for (text, expected) in cases {
            assert_eq!(normalize(text), expected.map(str::to_owned), "{text}");
        }
    }

    #[test]
    fn an_address_is_as_long_as_people_read_it() {
        for letter in ["a", "é", "語", "😀", "\""] {
            let address = |letters: usize| format!("https://a.b/{}", letter.repeat(letters));
            let longest = normalize(&address(URL_CHARS_MAX - 12)).expect("it fits");
            // Normalization is idempotent, so a client may send back a result.
            assert_eq!(normalize(&longest), Ok(longest));
            let too_long = normalize(&address(URL_CHARS_MAX - 11));
            assert_eq!(too_long, Err(UrlError::Size { chars: 2_049 }), "{letter}");
        }
        // Invalid UTF-8 has no characters to count, but is still limited by its length.
        for escape in ["%80", "%f0", "%"] {
            let text = format!("https://a.b/{}", escape.repeat(URL_CHARS_MAX));
            assert_eq!(normalize(&text), Err(UrlError::Size { chars: 2_060 }), "{escape}");
        }
    }
}

mod write_check {
    use base::write_check::{VIEW, WriteKind, check_write};
    use entity::operation::{OperationStep, StepResponse};
    use entity::{Caller, Data, Id, Release};

    use crate::units::lone::run_scripted;

    #[test]
    fn a_draft_is_encoded_only_for_a_check() {
        let caller = Caller::Account(Id(1));
        for is_needed in [false, true] {
            let done = [StepResponse::Viewed(is_needed.then(|| true.encoded(Release::NEWEST)))];
            let ran = run_scripted(&caller, done, async |cx| {
                check_write(WriteKind::NewPost, &"Tea", &cx).await
            });
            assert_eq!(ran == Ok(Ok(())), !is_needed);
            assert_eq!(matches!(ran, Err(OperationStep::AskView(VIEW, _))), is_needed);
        }
    }
}

mod zone {
    use base::zone::{ZONE_BYTES_MAX, Zone};
    use entity::Time;
    use jiff::Timestamp;

    fn zone(name: &str) -> Zone {
        name.parse().expect(name)
    }

    fn at(text: &str) -> Time {
        Time(text.parse::<Timestamp>().expect(text).as_microsecond().unsigned_abs())
    }

    #[test]
    fn names_are_those_of_the_database() {
        let long = "a".repeat(ZONE_BYTES_MAX + 1);
        let cases = [
            ("Europe/Berlin", Some("Europe/Berlin")),
            ("europe/berlin", Some("Europe/Berlin")),
            ("UTC", Some("UTC")),
            ("", None),
            ("Europe", None),
            ("../etc/passwd", None),
            (&long, None),
        ];
        for (text, expected) in cases {
            let name = text.parse::<Zone>().map(String::from).ok();
            assert_eq!(name.as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn a_wall_clock_time_comes_once_on_each_day() {
        // Clocks skip from 02:00 to 03:00 on 29 March 2026, and show 02:00 to 03:00 twice on 25 October.
        let cases = [
            ("2026-01-10T06:00:00Z", 8 * 60, "2026-01-10T07:00:00Z"),
            ("2026-01-10T07:00:00Z", 8 * 60, "2026-01-11T07:00:00Z"),
            ("2026-07-10T23:30:00Z", 8 * 60, "2026-07-11T06:00:00Z"),
            ("2026-03-28T12:00:00Z", 2 * 60 + 30, "2026-03-29T01:30:00Z"),
            ("2026-03-29T01:30:00Z", 2 * 60 + 30, "2026-03-30T00:30:00Z"),
            ("2026-10-24T12:00:00Z", 2 * 60 + 30, "2026-10-25T00:30:00Z"),
            ("2026-10-25T00:30:00Z", 2 * 60 + 30, "2026-10-26T01:30:00Z"),
        ];
        for (after, minute, expected) in cases {
            let next = zone("Europe/Berlin").next(minute, at(after));
            assert_eq!(next, at(expected), "{after} {minute}: {next}");
        }
    }

    #[test]
    fn no_instant_is_out_of_range() {
        let zone = zone("Pacific/Kiritimati");
        for time in [Time(0), Time::MAX, Time(u64::MAX)] {
            zone.instant(zone.local(time));
            assert!(zone.next(0, time) > time || time >= Time::MAX);
        }
    }
}
