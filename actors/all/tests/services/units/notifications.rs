//! Unit tests of the service `notifications`.

mod address {
    use social::notifications::api::{Address, ENDPOINT_BYTES_MAX, TOKEN_BYTES_MAX, TargetError};

    /// A point of the curve as browsers send it, with another first byte, and with another length.
    fn key(first: &str, chars: usize) -> String {
        format!("{first}{}", "A".repeat(chars - first.len()))
    }

    fn web_push(endpoint: &str, p256dh: &str, auth: &str) -> Address {
        let [endpoint, p256dh, auth] = [endpoint, p256dh, auth].map(str::to_owned);
        Address::WebPush { endpoint, p256dh, auth }
    }

    #[test]
    fn browser_subscriptions_are_checked() {
        let (endpoint, auth) = ("https://push.example.org/send/1?a=b", "AAECAwQFBgcICQoLDA0ODw");
        let point = key("BA", 87);
        let long = format!("https://a.b/{}", "a".repeat(ENDPOINT_BYTES_MAX));
        let cases = [
            (web_push(endpoint, &point, auth), None),
            (web_push(endpoint, &format!("{point}="), &format!("{auth}==")), None),
            (web_push("http://push.example.org/1", &point, auth), Some(TargetError::Endpoint)),
            (web_push("https:///1", &point, auth), Some(TargetError::Endpoint)),
            (web_push("https://a@b.c/1", &point, auth), Some(TargetError::Endpoint)),
            (web_push("https://a.b/1\r\nc", &point, auth), Some(TargetError::Endpoint)),
            (web_push(&long, &point, auth), Some(TargetError::Endpoint)),
            (web_push(endpoint, &key("AA", 87), auth), Some(TargetError::WebPushKey)),
            (web_push(endpoint, &key("BA", 86), auth), Some(TargetError::WebPushKey)),
            (web_push(endpoint, "+/", auth), Some(TargetError::WebPushKey)),
            (web_push(endpoint, &point, ""), Some(TargetError::WebPushAuth)),
            (web_push(endpoint, &point, "AAECAwQFBgcICQoLDA0O"), Some(TargetError::WebPushAuth)),
        ];
        for (address, expected) in cases {
            assert_eq!(address.clone().normalized().err(), expected, "{address:?}");
        }
    }

    #[test]
    fn mail_addresses_are_those_of_the_internet() {
        let long = format!("{}@example.org", "a".repeat(65));
        let cases = [
            ("ann@example.org", Some("ann@example.org")),
            ("Ann.B+c@Mail.Example.ORG", Some("Ann.B+c@mail.example.org")),
            ("ann@xn--bcher-kva.example", Some("ann@xn--bcher-kva.example")),
            ("", None),
            ("ann", None),
            ("@example.org", None),
            ("ann@", None),
            ("a@localhost", None),
            ("a@[127.0.0.1]", None),
            ("a@127.0.0.1", None),
            ("a@[IPv6:::1]", None),
            ("a@b@example.org", None),
            ("a..b@example.org", None),
            ("a@example..org", None),
            ("a@-example.org", None),
            ("a@example.org.", None),
            ("a b@example.org", None),
            ("\"a b\"@example.org", None),
            ("a@example.org\r\nBcc: b@example.org", None),
            ("a\n@example.org", None),
            ("<a@example.org>", None),
            ("änn@example.org", None),
            (&long, None),
        ];
        for (text, expected) in cases {
            let address = Address::Mail { address: text.to_owned() }.normalized().ok();
            assert_eq!(address.as_ref().and_then(Address::of_person), expected, "{text:?}");
        }
    }

    #[test]
    fn phone_numbers_are_in_e164() {
        let cases = [
            ("+4930123456", true),
            ("+821012345678", true),
            ("+123456789012345", true),
            ("", false),
            ("4930123456", false),
            ("+0930123456", false),
            ("+49 30 123456", false),
            ("+1234567890123456", false),
            ("+123456", false),
            ("+49３０123456", false),
        ];
        for (text, expected) in cases {
            let address = Address::Phone { number: text.to_owned() };
            assert_eq!(address.normalized().is_ok(), expected, "{text:?}");
        }
    }

    #[test]
    fn device_tokens_are_checked() {
        let apns = |token: String, topic: &str| Address::Apns { token, topic: topic.to_owned() };
        let fcm = |token: String| Address::Fcm { token };
        let cases = [
            (apns("aF".repeat(32), "org.example.app"), None),
            (apns("aF".repeat(31), "org.example.app"), Some(TargetError::ApnsToken)),
            (apns("ag".repeat(32), "org.example.app"), Some(TargetError::ApnsToken)),
            (apns("aF".repeat(32), ""), Some(TargetError::ApnsTopic)),
            (apns("aF".repeat(32), "a/b"), Some(TargetError::ApnsTopic)),
            (fcm("a:B-_".to_owned()), None),
            (fcm(String::new()), Some(TargetError::FcmToken)),
            (fcm("a b".to_owned()), Some(TargetError::FcmToken)),
            (fcm("a".repeat(TOKEN_BYTES_MAX + 1)), Some(TargetError::FcmToken)),
        ];
        for (address, expected) in cases {
            assert_eq!(address.clone().normalized().err(), expected, "{address:?}");
        }
        let (small, large) = (apns("af".repeat(32), "a"), apns("AF".repeat(32), "a"));
        assert_eq!(large.normalized(), Ok(small));
    }

    #[test]
    fn arbitrary_input_is_an_address_that_stays_one_or_refused() {
        let seeds = ["ann@example.org", "+4930123456", "https://a.b/c"];
        fuzz::target("address").seeds(seeds).run(|bytes| {
            let text = String::from_utf8_lossy(bytes).into_owned();
            let auth = text.clone();
            let addresses = [
                Address::Mail { address: text.clone() },
                Address::Phone { number: text.clone() },
                Address::WebPush { endpoint: text.clone(), p256dh: key("BA", 87), auth },
                Address::Fcm { token: text },
            ];
            for address in addresses.into_iter().filter_map(|it| it.normalized().ok()) {
                assert_eq!(address.clone().normalized(), Ok(address));
            }
        });
    }
}

mod compose {
    use base::accounts::api::UserId;
    use entity::{Id, Time};
    use social::notifications::api::{
        Address, Category, Delivery, DeliveryId, Language, MessageContext, NotificationId,
        NotificationSummary, SetTemplate, Subject, TargetId, Urgency, compose,
    };
    use social::posts::api::PostId;

    fn line(
        category: &'static str,
        actors: &[u128],
        others: u32,
        excerpt: &str,
    ) -> NotificationSummary {
        NotificationSummary {
            notification: NotificationId(Id(1)),
            category: Category::new(category),
            actors: actors.iter().map(|it| UserId(Id(*it))).collect(),
            others,
            subject: None,
            excerpt: excerpt.to_owned(),
            link: None,
            at: Time(0),
        }
    }

    fn delivery(language: &str, lines: Vec<NotificationSummary>, more: u32) -> Delivery {
        Delivery {
            delivery: DeliveryId(Id(1)),
            user: UserId(Id(9)),
            target: TargetId(Id(1)),
            address: Address::Mail { address: "a@example.org".to_owned() },
            lines,
            more,
            language: language.parse().expect(language),
            urgency: Urgency::Normal,
            collapse: String::new(),
            expires_at: Time::MAX,
            unsubscribe: Some("/stop/1".to_owned()),
        }
    }

    #[test]
    fn texts_have_display_names_and_links_have_handles() {
        for (name, title) in [("Ann Lee", "Ann Lee"), ("\u{202E}ענת", "\u{2068}ענת\u{2069}")]
        {
            let mut known = known();
            known.people.get_mut(&UserId(Id(1))).unwrap().display_name = Some(name.to_owned());
            let message = compose(&delivery("en", vec![line("follow", &[1], 0, "")], 0), &known);
            assert_eq!(message.title, format!("{title} follows you"));
            assert_eq!(message.link, "https://example.org/u/ann");
        }
    }

    fn known() -> MessageContext {
        use actors::notifications::api::NamedUser;
        let names = ["ann", "ben", "cho"].map(|it| it.parse().expect(it));
        let person = |(user, handle)| (user, NamedUser { user, handle, display_name: None });
        let people = (1..).map(|it| UserId(Id(it))).zip(names).map(person).collect();
        MessageContext { people, templates: Vec::new(), origin: "https://example.org".to_owned() }
    }

    #[test]
    fn texts_name_one_two_or_count_the_others() {
        let cases = [
            ("en", "follow", vec![1], 0, "ann follows you"),
            ("en", "follow", vec![1, 2], 0, "ann and ben follow you"),
            ("en", "follow", vec![1, 2, 3], 9, "ann and 11 others follow you"),
            ("en", "follow", vec![7], 0, "a former user follows you"),
            ("ko", "follow", vec![1], 0, "ann님이 팔로우합니다"),
            ("ko", "follow", vec![1, 2], 0, "ann님과 ben님이 팔로우합니다"),
            ("ko", "follow", vec![1, 2, 3], 9, "ann님 외 11명이 팔로우합니다"),
            ("de", "like", vec![1], 0, "ann likes your post"),
            ("en", "poll_closed", vec![1], 0, "News from ann"),
            ("en", "poll_closed", vec![], 0, "New notification"),
        ];
        for (language, category, actors, others, expected) in cases {
            let line = line(category, &actors, others, "");
            let message = compose(&delivery(language, vec![line], 0), &known());
            assert_eq!(message.title, expected, "{language} {category}");
        }
    }

    #[test]
    fn links_lead_to_the_subject_or_the_actor() {
        let subject = Some(Subject { author: UserId(Id(2)), post: PostId(Id(5)) });
        let post = format!("/u/ben/{}", Id(5));
        let plain = || line("like", &[1], 0, "");
        let cases = [
            (plain(), "/u/ann"),
            (NotificationSummary { subject, ..plain() }, &post),
            (NotificationSummary { subject, link: Some("/files/1".into()), ..plain() }, "/files/1"),
            (line("like", &[7], 0, ""), "/notifications"),
        ];
        for (line, expected) in cases {
            let message = compose(&delivery("en", vec![line], 0), &known());
            assert_eq!(message.link, format!("https://example.org{expected}"));
        }
    }

    #[test]
    fn several_notifications_are_one_message() {
        let lines = vec![line("comment", &[1], 0, "Look"), line("follow", &[2], 0, "")];
        let message = compose(&delivery("en", lines, 3), &known());
        assert_eq!(message.title, "5 new notifications");
        assert_eq!(message.body, "ann commented on your post: Look\nben follows you");
        assert_eq!(message.link, "https://example.org/notifications");
        assert_eq!(message.unsubscribe.as_deref(), Some("https://example.org/stop/1"));
    }

    #[test]
    fn the_direction_of_a_text_stays_within_it() {
        let cases = [
            ("안녕 hello", "안녕 hello"),
            ("\u{202E}olleh", "olleh"),
            ("שלום!", "\u{2068}שלום!\u{2069}"),
            ("\u{2069}\u{2067}\u{200F}1", "\u{2068}\u{200F}1\u{2069}"),
        ];
        for (text, expected) in cases {
            let message =
                compose(&delivery("en", vec![line("comment", &[1], 0, text)], 0), &known());
            assert_eq!(message.body, expected, "{text:?}");
        }
    }

    #[test]
    fn texts_of_users_are_neither_templates_nor_html() {
        let text = "{name} <script>&\"'";
        let like = line("like", &[1], 0, text);
        let template = SetTemplate {
            category: Category::new("like"),
            language: Language::default(),
            one: "{name}: <{excerpt}>".into(),
            two: "2".into(),
            many: "3".into(),
            body: "{others} {excerpt}".into(),
        };
        let known = MessageContext { templates: vec![template], ..known() };
        let message = compose(&delivery("en", vec![like], 0), &known);
        assert_eq!(message.title, format!("ann: <{text}>"));
        assert_eq!(message.body, format!("0 {text}"));
        let escaped = "{name} &lt;script&gt;&amp;&quot;'";
        let expected = format!(
            "<p><a href=\"https://example.org/u/ann\">ann: &lt;{escaped}&gt;</a></p>\n<p>0 {escaped}</p>\n\
             <p><small><a href=\"https://example.org/stop/1\">Stop these mails</a></small></p>\n"
        );
        assert_eq!(message.html, expected);
    }
}

mod item {
    use base::accounts::api::UserId;
    use entity::{Id, Time};
    use social::notifications::api::{Notice, NotificationRow};

    fn comment(number: u64, user: u128) -> Notice {
        let notice = Notice::new("comment", format!("c{number}"));
        let excerpt = format!("text {number}");
        Notice { group: "post".into(), actor: Some(UserId(Id(user))), excerpt, ..notice }
    }

    /// A group with a notice of each of these users, in order.
    fn group(users: &[u128]) -> NotificationRow {
        let mut notices = (1..).zip(users).map(|(number, user)| comment(number, *user));
        let first = NotificationRow::new(notices.next().expect("one at least"), 1, Time(0));
        notices.fold(first, |item, notice| item.with(notice, Time(1)))
    }

    /// The named actors, the number of others, and the excerpt.
    fn shown(item: &NotificationRow) -> (Vec<u128>, u32, String) {
        let line = item.line();
        (line.actors.iter().map(|it| it.0.0).collect(), line.others, line.excerpt)
    }

    #[test]
    fn a_group_names_the_latest_and_counts_the_others() {
        let many: Vec<u128> = (1..=70).collect();
        let cases: [(&[u128], &[u128], u32, &str); 6] = [
            (&[1], &[1], 0, "text 1"),
            (&[1, 2], &[2, 1], 0, "text 2"),
            (&[1, 2, 3, 4, 5], &[5, 4, 3], 2, "text 5"),
            (&[1, 1, 1], &[1], 0, "text 3"),
            (&[1, 2, 3, 4, 1], &[1, 4, 3], 1, "text 5"),
            (&many, &[70, 69, 68], 67, "text 70"),
        ];
        for (users, named, others, text) in cases {
            let expected = (named.to_vec(), others, text.to_owned());
            assert_eq!(shown(&group(users)), expected, "{users:?}");
        }
    }

    #[test]
    fn what_is_taken_back_leaves_the_group() {
        let many: Vec<u128> = (1..=70).collect();
        // The users of a group, the notice that is taken back, and what is left.
        let left = |named: &[u128], others: u32, text: &str| {
            Some((named.to_vec(), others, text.to_owned()))
        };
        let cases: [(&[u128], u64, _); 6] = [
            (&[1], 1, None),
            (&[1, 2], 1, left(&[2], 0, "text 2")),
            (&[1, 2], 2, left(&[1], 0, "")),
            (&[1, 1], 1, left(&[1], 0, "text 2")),
            (&[1, 2, 3, 4, 5], 4, left(&[5, 3, 2], 1, "text 5")),
            (&many, 1, left(&[70, 69, 68], 66, "text 70")),
        ];
        for (users, number, expected) in cases {
            let user = users[usize::try_from(number).expect("small") - 1];
            let left = group(users).without(&comment(number, user).withdrawn(), number);
            assert_eq!(left.as_ref().map(shown), expected, "{users:?} without {number}");
        }
    }

    #[test]
    fn hidden_actors_leave_the_group() {
        // The users of a group, who is hidden, and what is left.
        let left = |named: &[u128], text: &str| Some((named.to_vec(), 0, text.to_owned()));
        let cases: [(&[u128], u128, _); 5] = [
            (&[1], 1, None),
            (&[1, 1], 1, None),
            (&[1, 2, 1], 1, left(&[2], "")),
            (&[1, 2], 1, left(&[2], "text 2")),
            (&[1, 2], 3, left(&[2, 1], "text 2")),
        ];
        for (users, hidden, expected) in cases {
            let left = group(users).without_actor(UserId(Id(hidden)));
            assert_eq!(left.as_ref().map(shown), expected, "{users:?} without {hidden}");
            // A later withdrawal finds the notice already removed.
            let late = left.clone().and_then(|it| it.without(&comment(1, hidden).withdrawn(), 1));
            assert_eq!(late, left, "{users:?} without {hidden}, late");
        }
    }

    #[test]
    fn what_was_read_before_stays_out() {
        let item = NotificationRow::new(comment(7, 1), 7, Time(0));
        assert_eq!(item.clone().without(&comment(6, 1).withdrawn(), 6), Some(item));
    }
}

mod names {
    use social::notifications::api::{Category, Language, digest};

    #[test]
    fn names_are_checked() {
        let long = "a".repeat(33);
        let cases = [("follow", true), ("a_1", true), ("", false), ("A", false), ("a-b", false)];
        for (text, expected) in cases.into_iter().chain([("é", false), (&long, false)]) {
            assert_eq!(text.parse::<Category>().is_ok(), expected, "{text}");
        }
        for (text, expected) in [("en", true), ("kor", true), ("e", false), ("en-us", false)] {
            assert_eq!(text.parse::<Language>().is_ok(), expected, "{text}");
        }
    }

    #[test]
    fn different_names_have_different_ids() {
        assert_eq!(digest(&["a", "b"]), digest(&["a", "b"]));
        assert_ne!(digest(&["a", "b"]), digest(&["ab"]));
        assert_ne!(digest(&["a", "b"]), digest(&["ab", ""]));
    }
}

mod notice {
    use social::notifications::api::{LINK_BYTES_MAX, Notice, NoticeError, excerpt};

    #[test]
    fn notices_are_checked() {
        let notice = |key: usize, link: Option<&str>| {
            let link = link.map(str::to_owned);
            Notice { link, ..Notice::new("like", "k".repeat(key)) }
        };
        let long = format!("/{}", "a".repeat(LINK_BYTES_MAX));
        let cases = [
            (notice(1, None), Ok(())),
            (notice(200, Some("/files/1?a=b#c")), Ok(())),
            (notice(0, None), Err(NoticeError::Key { bytes: 0 })),
            (notice(201, None), Err(NoticeError::Key { bytes: 201 })),
            (notice(1, Some("")), Err(NoticeError::Link)),
            (notice(1, Some("https://example.org")), Err(NoticeError::Link)),
            (notice(1, Some("//example.org")), Err(NoticeError::Link)),
            (notice(1, Some("/a b")), Err(NoticeError::Link)),
            (notice(1, Some(&long)), Err(NoticeError::Link)),
        ];
        for (notice, expected) in cases {
            assert_eq!(notice.check(), expected, "{notice:?}");
        }
    }

    #[test]
    fn excerpts_are_one_short_line() {
        let long = "한".repeat(201);
        let cut = format!("{}…", "한".repeat(199));
        let cases = [("", ""), (" a\r\n\t\0b ", "a b"), (&long, &cut)];
        for (text, expected) in cases {
            assert_eq!(excerpt(text), expected, "{text}");
        }
    }
}

mod preferences {
    use entity::Time;
    use social::notifications::api::{
        Category, CategoryPreference, PreferencesError, Quiet, SetPreferences,
    };

    fn preferences(zone: &str, quiet: Option<(u16, u16)>, digest_at: u16) -> SetPreferences {
        SetPreferences {
            zone: zone.parse().expect(zone),
            quiet: quiet.map(|(from, until)| Quiet { from, until }),
            digest_at,
            ..SetPreferences::default()
        }
    }

    fn at(text: &str) -> Time {
        text.parse().expect(text)
    }

    #[test]
    fn quiet_hours_end_at_a_wall_clock_time() {
        let (night, noon) = (Some((22 * 60, 7 * 60)), Some((12 * 60, 13 * 60)));
        // Clocks of Berlin skip from 02:00 to 03:00 on 29 March 2026.
        let cases = [
            ("UTC", None, "2026-01-10T23:00:00.000000Z", None),
            ("UTC", night, "2026-01-10T21:59:59.999999Z", None),
            ("UTC", night, "2026-01-10T22:00:00.000000Z", Some("2026-01-11T07:00:00.000000Z")),
            ("UTC", night, "2026-01-11T06:59:00.000000Z", Some("2026-01-11T07:00:00.000000Z")),
            ("UTC", night, "2026-01-11T07:00:00.000000Z", None),
            ("UTC", noon, "2026-01-11T12:30:00.000000Z", Some("2026-01-11T13:00:00.000000Z")),
            ("UTC", noon, "2026-01-11T23:00:00.000000Z", None),
            (
                "Asia/Seoul",
                night,
                "2026-01-10T14:00:00.000000Z",
                Some("2026-01-10T22:00:00.000000Z"),
            ),
            (
                "Europe/Berlin",
                night,
                "2026-03-28T23:00:00.000000Z",
                Some("2026-03-29T05:00:00.000000Z"),
            ),
            (
                "Europe/Berlin",
                night,
                "2026-10-24T22:00:00.000000Z",
                Some("2026-10-25T06:00:00.000000Z"),
            ),
        ];
        for (zone, quiet, now, expected) in cases {
            let until = preferences(zone, quiet, 0).quiet_until(at(now));
            assert_eq!(until, expected.map(at), "{zone} {now}");
        }
    }

    #[test]
    fn digests_go_out_at_a_wall_clock_time() {
        let cases = [
            ("UTC", "2026-01-10T07:59:00.000000Z", "2026-01-10T08:00:00.000000Z"),
            ("UTC", "2026-01-10T08:00:00.000000Z", "2026-01-11T08:00:00.000000Z"),
            ("Asia/Seoul", "2026-01-10T08:00:00.000000Z", "2026-01-10T23:00:00.000000Z"),
            ("Europe/Berlin", "2026-03-28T12:00:00.000000Z", "2026-03-29T06:00:00.000000Z"),
        ];
        for (zone, now, expected) in cases {
            assert_eq!(
                preferences(zone, None, 480).next_digest(at(now)),
                at(expected),
                "{zone} {now}"
            );
        }
    }

    #[test]
    fn preferences_are_checked() {
        let of = |names: &[&'static str]| SetPreferences {
            categories: names
                .iter()
                .map(|it| CategoryPreference::usual(Category::new(it)))
                .collect(),
            ..SetPreferences::default()
        };
        let cases = [
            (SetPreferences::default(), Ok(())),
            (of(&["like", "follow"]), Ok(())),
            (of(&["like", "like"]), Err(PreferencesError::CategoryTwice)),
            (of(&["like"; 65]), Err(PreferencesError::CategoryCount { count: 65 })),
            (preferences("UTC", Some((0, 1439)), 1439), Ok(())),
            (
                preferences("UTC", Some((0, 1440)), 0),
                Err(PreferencesError::Minute { minute: 1440 }),
            ),
            (preferences("UTC", None, 1440), Err(PreferencesError::Minute { minute: 1440 })),
            (preferences("UTC", Some((60, 60)), 0), Err(PreferencesError::QuietEmpty)),
        ];
        for (preferences, expected) in cases {
            assert_eq!(preferences.check(), expected, "{preferences:?}");
        }
    }
}

mod template {
    use social::notifications::api::{
        Category, Language, PlaceholderValues, SetTemplate, TemplateError,
    };

    #[test]
    fn values_are_not_taken_for_templates() {
        let values =
            PlaceholderValues { name: "{excerpt}", second: "b", others: 7, excerpt: "{name}" };
        let cases = [
            ("", ""),
            ("{name} and {others}: {excerpt}", "{excerpt} and 7: {name}"),
            ("{second}{second}", "bb"),
            ("{", "{"),
            ("a } b { c", "a } b { c"),
            ("{unknown}.", "."),
        ];
        for (template, expected) in cases {
            assert_eq!(values.fill(template), expected, "{template}");
        }
    }

    #[test]
    fn templates_are_checked() {
        let template = |one: &str, body: &str| SetTemplate {
            category: Category::new("like"),
            language: Language::default(),
            one: one.into(),
            two: "2".into(),
            many: "3".into(),
            body: body.into(),
        };
        let cases = [
            (template("{name}", "{excerpt}"), Ok(())),
            (template("a", ""), Ok(())),
            (template(" ", ""), Err(TemplateError::Blank)),
            (template("a\r\nBcc: b", ""), Err(TemplateError::Lines)),
            (template("{user}", ""), Err(TemplateError::Placeholder)),
            (template("a", "{name"), Err(TemplateError::Placeholder)),
            (template("a", "name}"), Err(TemplateError::Placeholder)),
            (template("a", "{{name}}"), Err(TemplateError::Placeholder)),
            (template(&"한".repeat(501), ""), Err(TemplateError::Size { chars: 501 })),
        ];
        for (template, expected) in cases {
            assert_eq!(template.check(), expected, "{template:?}");
        }
    }
}

mod unsubscribe {
    use base::accounts::api::{TokenSecret, UserId};
    use entity::Id;
    use social::notifications::api::{NoUnsubscribeToken, TargetId, UnsubscribeToken};

    #[test]
    fn a_token_comes_back_from_its_text() {
        let (user, target) = (UserId(Id(1)), TargetId(Id(2)));
        let token = UnsubscribeToken { user, target, secret: TokenSecret([0xAB; 32]) };
        let text = token.to_string();
        assert_eq!(text.parse(), Ok(token));
        for text in ["", &text[1..], &text.to_uppercase(), &format!("{text}0")] {
            assert_eq!(text.parse::<UnsubscribeToken>(), Err(NoUnsubscribeToken), "{text}");
        }
    }

    #[test]
    fn arbitrary_input_is_the_one_text_of_a_token_or_refused() {
        let seeds = [format!("{}{}{}", Id(1), Id(2), "07".repeat(32))];
        fuzz::target("unsubscribe").seeds(seeds).run(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            if let Ok(token) = text.parse::<UnsubscribeToken>() {
                assert_eq!(token.to_string(), text);
            }
        });
    }
}
