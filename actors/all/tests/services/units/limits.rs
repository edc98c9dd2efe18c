//! Unit tests of the service `limits`.

mod counter {
    use std::collections::VecDeque;
    use std::time::Duration;

    use base::limits::api::{Algorithm, CounterId};
    use base::limits::meter::Quota;
    use base::limits::{LocalAllowance, RateLimitCounter};
    use entity::{Id, Time};

    const ID: CounterId = CounterId(Id(7));

    /// The average requests per second that the nodes admit when demand exceeds a rule. Each node has its part of the
    /// requests of a millisecond. Reports and answers take a while.
    fn passed(quota: Quota, requests: &[u64], delay: Duration) -> u64 {
        const WARM_UP: u64 = 3_000;
        const SECONDS: u64 = 4;
        let at = |milli: u64| Time(1_767_225_600_000_000 + milli * 1_000);
        let (mut counter, mut passed) = (RateLimitCounter::default(), 0);
        let new = |_: &u64| (LocalAllowance::new(ID, quota, at(0)), None, VecDeque::new());
        let mut nodes: Vec<(LocalAllowance, Option<Time>, VecDeque<_>)> =
            requests.iter().map(new).collect();
        for milli in 0..WARM_UP + SECONDS * 1_000 {
            let now = at(milli);
            for (number, (node, wanted)) in (1..).zip(nodes.iter_mut().zip(requests)) {
                let (allowance, due, answers) = node;
                while let Some((_, settled)) =
                    answers.pop_front_if(|it: &mut (Time, _)| it.0 <= now)
                {
                    allowance.settled(now - 2 * delay, now, settled);
                }
                for _ in 0..*wanted {
                    let verdict = allowance.take(now, 1);
                    passed += u64::from(verdict.is_allowed && milli >= WARM_UP);
                    let next = allowance.due_at(now, verdict.remaining);
                    *due = due.iter().copied().chain(next).min();
                }
                if due.take_if(|it| *it <= now).is_some() {
                    let report = allowance.report(number, now);
                    let settled = counter.settle(ID, now + delay, report);
                    answers.push_back((now + 2 * delay, settled));
                }
            }
        }
        passed / SECONDS
    }

    #[test]
    fn nodes_together_keep_to_the_limit() {
        let algorithms = [
            Algorithm::TokenBucket,
            Algorithm::FixedWindow,
            Algorithm::SlidingLog,
            Algorithm::SlidingCounter,
        ];
        for algorithm in algorithms {
            for requests in [[4, 3, 3], [9, 1, 0], [0, 0, 10]] {
                let quota = Quota { algorithm, limit: 5_000, window_seconds: 1, burst: 5_000 };
                for delay in [1, 40].map(Duration::from_millis) {
                    let passed = passed(quota, &requests, delay);
                    let is_right = (4_750..=5_250).contains(&passed);
                    assert!(is_right, "{algorithm:?} {requests:?} {delay:?}: {passed}");
                }
            }
        }
    }
}

mod meter {
    use std::time::Duration;

    use base::limits::api::Algorithm;
    use base::limits::meter::{Quota, QuotaMeter};
    use entity::Time;

    const ALL: [Algorithm; 5] = [
        Algorithm::TokenBucket,
        Algorithm::LeakyBucket,
        Algorithm::FixedWindow,
        Algorithm::SlidingLog,
        Algorithm::SlidingCounter,
    ];

    /// The beginning of a window of a minute.
    const BEGIN: u64 = 1_767_225_600_000_000;

    fn quota(algorithm: Algorithm) -> Quota {
        Quota { algorithm, limit: 6, window_seconds: 60, burst: 3 }
    }

    fn at(seconds: u64) -> Time {
        Time(BEGIN + seconds * 1_000_000)
    }

    /// Sends one request at each of these seconds. Returns those at which it was allowed.
    fn allowed(quota: &Quota, seconds: &[u64]) -> Vec<u64> {
        let mut meter = QuotaMeter::new(quota);
        let mut found = Vec::new();
        for second in seconds {
            if meter.ask(quota, at(*second), 1).is_allowed {
                meter.spend(quota, at(*second), 1);
                found.push(*second);
            }
        }
        found
    }

    #[test]
    fn each_algorithm_allows_what_its_name_says() {
        let often = [0, 0, 0, 0, 5, 10, 10, 20, 59, 59, 59, 60, 61, 62, 63, 64, 65, 66];
        let cases: [(Algorithm, &[u64]); 5] = [
            // Three tokens, and one every ten seconds.
            (Algorithm::TokenBucket, &[0, 0, 0, 10, 20, 59, 59, 59]),
            // One is served, and three wait.
            (Algorithm::LeakyBucket, &[0, 0, 0, 0, 10, 20, 59, 59, 59, 60]),
            (Algorithm::FixedWindow, &[0, 0, 0, 0, 5, 10, 60, 61, 62, 63, 64, 65]),
            (Algorithm::SlidingLog, &[0, 0, 0, 0, 5, 10, 61, 62, 63, 64, 66]),
            (Algorithm::SlidingCounter, &[0, 0, 0, 0, 5, 10]),
        ];
        for (algorithm, expected) in cases {
            assert_eq!(allowed(&quota(algorithm), &often), expected, "{algorithm:?}");
        }
    }

    #[test]
    fn what_is_refused_is_allowed_after_the_time_that_is_told() {
        for algorithm in ALL {
            for limit in [1, 3, 7, 100] {
                let burst = if algorithm == Algorithm::LeakyBucket { 2 } else { limit };
                let quota = Quota { algorithm, limit, window_seconds: 7, burst };
                let (mut meter, mut now, mut allowed) =
                    (QuotaMeter::new(&quota), Time(BEGIN + 77), 0);
                for _ in 0..400 {
                    let verdict = meter.ask(&quota, now, 1);
                    if verdict.is_allowed {
                        meter.spend(&quota, now, 1);
                        allowed += 1;
                        continue;
                    }
                    let wait = verdict.retry_after;
                    assert!(!wait.is_zero() && wait <= 2 * quota.window(), "{quota:?}: {wait:?}");
                    now = now + wait + Duration::from_micros(1);
                    let after = meter.ask(&quota, now, 1);
                    assert!(after.is_allowed, "{quota:?} after {wait:?}: {after:?}");
                }
                assert!(allowed > 100, "{quota:?}: {allowed}");
            }
        }
    }

    #[test]
    fn debts_are_paid_back() {
        for algorithm in [Algorithm::TokenBucket, Algorithm::LeakyBucket] {
            let quota = quota(algorithm);
            let mut meter = QuotaMeter::new(&quota);
            meter.spend(&quota, at(0), quota.capacity() + 6);
            assert!(!meter.ask(&quota, at(69), 1).is_allowed, "{algorithm:?}");
            assert!(meter.ask(&quota, at(70), 1).is_allowed, "{algorithm:?}");
        }
    }

    #[test]
    fn leaky_buckets_hold_requests_back() {
        let quota = quota(Algorithm::LeakyBucket);
        let mut meter = QuotaMeter::new(&quota);
        for seconds in [0, 10, 20, 30] {
            let verdict = meter.ask(&quota, at(0), 1);
            assert_eq!((verdict.is_allowed, verdict.delay), (true, Duration::from_secs(seconds)));
            meter.spend(&quota, at(0), 1);
        }
        assert!(!meter.ask(&quota, at(0), 1).is_allowed);
    }

    #[test]
    fn logs_stay_small() {
        let quota = Quota { limit: 1_000_000, ..quota(Algorithm::SlidingLog) };
        let mut meter = QuotaMeter::new(&quota);
        (0..1_000).for_each(|it| meter.spend(&quota, at(it), 1));
        let QuotaMeter::Log(slots) = &meter else { panic!("{meter:?}") };
        assert!(slots.len() <= 260, "{}", slots.len());
        // `remaining` already excludes the requested unit.
        let spent = 999_999 - meter.ask(&quota, at(999), 1).remaining;
        assert!((60..=62).contains(&spent), "{spent}");
    }

    #[test]
    fn counters_of_the_highest_rate_are_exact() {
        let quota = Quota {
            algorithm: Algorithm::TokenBucket,
            limit: 1_000_000,
            window_seconds: 1,
            burst: 1_000_000,
        };
        let mut meter = QuotaMeter::new(&quota);
        (0..1_000).for_each(|_| meter.spend(&quota, at(0), 1));
        assert_eq!(meter.ask(&quota, at(0), 1).remaining, 998_999);
    }
}

mod network {
    use base::limits::network::{Network, NoNetwork};

    #[test]
    fn networks_contain_addresses() {
        let cases = [
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.0.0.0/8", "11.1.2.3", false),
            ("10.0.0.0/8", "::ffff:10.1.2.3", true),
            ("127.0.0.1", "127.0.0.1", true),
            ("127.0.0.1", "127.0.0.2", false),
            ("fd00::/8", "fd12::1", true),
            ("fd00::/8", "fe80::1", false),
            ("0.0.0.0/0", "1.2.3.4", true),
            ("0.0.0.0/0", "2001::1", false),
            ("::/0", "1.2.3.4", true),
        ];
        for (network, address, expected) in cases {
            let found: Network = network.parse().expect(network);
            assert_eq!(
                found.contains(address.parse().expect(address)),
                expected,
                "{network} {address}"
            );
        }
    }

    #[test]
    fn texts_come_back() {
        for text in ["10.0.0.0/8", "0.0.0.0/0", "::/0", "fd00::/8", "::1/128"] {
            assert_eq!(text.parse::<Network>().map(|it| it.to_string()), Ok(text.to_owned()));
        }
        for text in ["", "10.0.0.0/33", "10.0.0.1/8", "::/129", "a", "10.0.0.0/", "1.2.3.4/-1"] {
            assert_eq!(text.parse::<Network>(), Err(NoNetwork), "{text}");
        }
    }

    #[test]
    fn clients_of_one_ipv6_network_are_one() {
        let of = |it: &str| Network::of_client(it.parse().expect("an address"));
        assert_eq!(of("2001:db8::1"), of("2001:db8::ffff:1"));
        assert_ne!(of("2001:db8::1"), of("2001:db8:0:1::1"));
        assert_eq!(of("1.2.3.4"), of("::ffff:1.2.3.4"));
        assert_ne!(of("1.2.3.4"), of("1.2.3.5"));
    }
}

mod pattern {
    use base::limits::rule::{NoPattern, RoutePattern};

    #[test]
    fn patterns_fit_routes() {
        let cases = [
            ("/a", "GET", "/a", true),
            ("/a", "GET", "/a/b", false),
            ("/a/*", "GET", "/a/b", true),
            ("/a/*", "GET", "/a", false),
            ("/*", "PUT", "/", true),
            ("POST /a", "POST", "/a", true),
            ("POST /a", "GET", "/a", false),
        ];
        for (pattern, method, path, expected) in cases {
            let pattern: RoutePattern = pattern.parse().expect(pattern);
            assert_eq!(pattern.fits(method, path), expected, "{pattern} {method} {path}");
        }
    }

    #[test]
    fn other_texts_are_refused() {
        for text in ["", "a", "POST", "POST a", "HEAD /a", "post /a", "/a/*/b", "/a b", "POST  /a"]
        {
            assert_eq!(text.parse::<RoutePattern>(), Err(NoPattern), "{text}");
        }
    }
}

mod rule {
    use base::limits::api::{LimitName, SetLimit};

    #[test]
    fn rules_are_checked() {
        let cases = [
            (r#"{"name": "a", "limit": 1}"#, None),
            (r#"{"name": "a", "limit": 0}"#, Some("limit_amount")),
            (r#"{"name": "a", "limit": 1000001, "window_seconds": 1}"#, Some("limit_amount")),
            (r#"{"name": "a", "limit": 1, "window_seconds": 0}"#, Some("limit_window")),
            (r#"{"name": "a", "limit": 1, "burst": 0}"#, Some("limit_burst")),
            (r#"{"name": "a", "limit": 1, "burst": 9}"#, None),
            (
                r#"{"name": "a", "limit": 1, "burst": 9, "algorithm": "fixed_window"}"#,
                Some("limit_burst"),
            ),
            (
                r#"{"name": "a", "limit": 60, "burst": 6, "algorithm": "leaky_bucket"}"#,
                Some("limit_queue"),
            ),
            (r#"{"name": "a", "limit": 60, "burst": 5, "algorithm": "leaky_bucket"}"#, None),
            (
                r#"{"name": "a", "limit": 9, "costs": [{"route": "/a", "units": 10}]}"#,
                Some("limit_cost"),
            ),
        ];
        for (text, expected) in cases {
            let rule: SetLimit = serde_json::from_str(text).expect(text);
            let found = rule.check().err().map(|it| entity::Refusal::problem(&it).class.code);
            assert_eq!(found, expected, "{text}");
        }
    }

    #[test]
    fn names_are_checked() {
        for (text, expected) in
            [("logins", true), ("a-b_2", true), ("", false), ("A", false), ("a b", false)]
        {
            assert_eq!(text.parse::<LimitName>().is_ok(), expected, "{text}");
        }
    }
}
