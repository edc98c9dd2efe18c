//! Unit tests of the crate `proxy`.
//!
//! Covers: `proxy`.

mod balancer_canary {
    use proxy::balancer::{CanaryAnalysis, CanarySample, CanaryVerdict};

    #[test]
    fn a_canary_is_compared_with_the_stable_version() {
        // Requests, errors and slow requests of each.
        let cases = [
            ([900, 0, 0], [100, 5, 5], None),
            ([900, 0, 0], [100, 6, 0], Some(CanaryVerdict::Errors)),
            ([900, 0, 0], [100, 0, 6], Some(CanaryVerdict::Latency)),
            ([900, 450, 450], [100, 55, 55], None),
            ([0, 0, 0], [100, 6, 0], Some(CanaryVerdict::Errors)),
            ([0, 0, 0], [99, 99, 99], None),
        ];
        for (stable, canary, expected) in cases {
            let samples = |[requests, errors, slow]: [u32; 3], is_canary| {
                (0..requests).map(move |it| CanarySample {
                    is_canary,
                    is_error: it < errors,
                    is_slow: it < slow,
                })
            };
            let (mut analysis, mut all) =
                (CanaryAnalysis::default(), samples(stable, false).chain(samples(canary, true)));
            assert_eq!(
                all.find_map(|it| analysis.observe(it, 5)),
                expected,
                "{stable:?} {canary:?}"
            );
        }
    }
}

mod balancer_pool {
    use std::time::Duration;

    use proxy::balancer::{
        BalancingStrategy, BreakerOutcome, BreakerPolicy, BreakerState, NoServer, PoolMember,
        PoolPolicy, RetryBudget, ServerPool, ServerState,
    };

    const POLICY: PoolPolicy = PoolPolicy {
        breaker: BreakerPolicy { failures: 1, open: Duration::from_secs(10) },
        slow_start: Duration::from_secs(10),
        requests_max: 4,
        is_checked: true,
    };

    /// Servers `a`, `b` and so on.
    fn members(weights: &[u32]) -> Vec<PoolMember> {
        let member = |(weight, url): (&u32, char)| PoolMember {
            url: url.to_string().into(),
            version: String::new(),
            weight: *weight,
        };
        weights.iter().zip('a'..='z').map(member).collect()
    }

    fn pool(weights: &[u32]) -> ServerPool {
        let mut pool = ServerPool::default();
        pool.configure(POLICY, members(weights), Duration::ZERO);
        pool
    }

    /// The servers of some requests, each of which ends before the next.
    fn picks(
        pool: &mut ServerPool,
        selection: fn(u64) -> BalancingStrategy,
        count: u64,
        seconds: u64,
    ) -> String {
        let now = Duration::from_secs(seconds);
        let pick = |at| {
            let mut lease = pool.lease("", selection(at), &[], now).ok()?;
            pool.release(&mut lease);
            Some(lease.url.to_string())
        };
        (0..count).filter_map(pick).collect()
    }

    #[test]
    fn servers_take_turns_by_weight() {
        let cases: [(&[u32], &str); 4] =
            [(&[1, 1, 1], "abcabca"), (&[5, 1, 1], "aabacaa"), (&[0, 1], "bbbbbbb"), (&[0], "")];
        for (weights, expected) in cases {
            assert_eq!(
                picks(&mut pool(weights), |_| BalancingStrategy::RoundRobin, 7, 0),
                expected
            );
            assert_eq!(
                picks(&mut pool(weights), |_| BalancingStrategy::LeastConnections, 7, 0),
                expected
            );
        }
    }

    #[test]
    fn the_least_busy_server_is_chosen_until_all_are_full() {
        let mut pool = pool(&[1, 2]);
        let mut lease = || pool.lease("", BalancingStrategy::LeastConnections, &[], Duration::ZERO);
        let held: String = (0..8).map(|_| lease().unwrap().url.to_string()).collect();
        assert_eq!((&*held, lease().unwrap_err()), ("bababbaa", NoServer::Overloaded));
    }

    #[test]
    fn a_server_that_was_busy_makes_up_no_turns() {
        let mut pool = pool(&[1, 1]);
        let mut held =
            pool.lease("", BalancingStrategy::LeastConnections, &[], Duration::ZERO).unwrap();
        assert_eq!(picks(&mut pool, |_| BalancingStrategy::LeastConnections, 4, 0), "bbbb");
        pool.release(&mut held);
        assert_eq!(picks(&mut pool, |_| BalancingStrategy::LeastConnections, 4, 0), "baba");
    }

    #[test]
    fn a_server_that_goes_moves_only_its_own_keys() {
        let [all, fewer] = [[1, 1, 2], [1, 0, 2]]
            .map(|it| picks(&mut pool(&it), BalancingStrategy::Hash, 4_000, 0));
        assert!((1_850..2_150).contains(&all.matches('c').count()));
        assert!(all.chars().zip(fewer.chars()).all(|(old, new)| old == new || old == 'b'));
    }

    #[test]
    fn failed_requests_take_a_server_out_only_while_another_one_is_left() {
        use BreakerOutcome::{Failure, RequestFailure, Success};
        for (outcomes, expected) in [
            ([RequestFailure, Success], "bb"),
            ([RequestFailure, RequestFailure], "ab"),
            ([RequestFailure, Failure], "aa"),
            ([Failure, RequestFailure], "bb"),
            ([Failure, Failure], ""),
        ] {
            let (mut pool, now) = (pool(&[1, 1]), Duration::ZERO);
            for (other, outcome) in ["b", "a"].into_iter().zip(outcomes) {
                let mut lease =
                    pool.lease("", BalancingStrategy::RoundRobin, &[other.into()], now).unwrap();
                pool.report(&mut lease, outcome, now);
            }
            assert_eq!(
                picks(&mut pool, |_| BalancingStrategy::RoundRobin, 2, 0),
                expected,
                "{outcomes:?}"
            );
        }
    }

    #[test]
    fn an_early_probe_keeps_no_request_out_and_closes_the_breaker() {
        let (mut pool, now) = (pool(&[1, 0]), Duration::ZERO);
        let lease = |pool: &mut ServerPool| {
            pool.lease_ignoring_breakers("", BalancingStrategy::RoundRobin, &[], now).unwrap()
        };
        for (outcome, expected) in [
            (BreakerOutcome::Failure, ""),
            (BreakerOutcome::Failure, ""),
            (BreakerOutcome::Success, "aa"),
        ] {
            for mut held in [lease(&mut pool), lease(&mut pool)] {
                assert_eq!(&*held.url, "a");
                pool.report(&mut held, outcome, now);
                pool.release(&mut held);
            }
            assert_eq!(picks(&mut pool, |_| BalancingStrategy::RoundRobin, 2, 0), expected);
        }
    }

    #[test]
    fn a_failed_server_is_left_out_and_comes_back_slowly() {
        let (mut pool, at) = (pool(&[1, 1]), Duration::from_secs);
        let share = |pool: &mut ServerPool, now| {
            picks(pool, |_| BalancingStrategy::RoundRobin, 330, now).matches('a').count()
        };
        for (has_passed, expected) in
            [(false, 165), (true, 165), (false, 165), (false, 0), (true, 0), (true, 30)]
        {
            pool.checked("a", has_passed, at(0));
            assert_eq!(share(&mut pool, 0), expected);
        }
        assert_eq!([share(&mut pool, 5), share(&mut pool, 10)], [110, 165]);

        let mut lease =
            pool.lease("", BalancingStrategy::RoundRobin, &["b".into()], at(10)).unwrap();
        pool.report(&mut lease, BreakerOutcome::Failure, at(10));
        pool.configure(POLICY, members(&[2, 1]), at(11));
        let status = pool.status(at(11)).remove(0);
        assert_eq!(
            (status.state, status.requests, share(&mut pool, 19)),
            (ServerState::Open, 1, 0)
        );
    }

    #[test]
    fn events_open_and_close_a_breaker() {
        // `s`, `f` and `a` end an ordinary request, and capitals the probe that `p` begins. A dot is a second.
        let cases = [
            ("ff", true),
            ("ffsff", true),
            ("ffaf", false),
            ("fff.", false),
            ("fffs", false),
            ("fff..", true),
            ("fff..p", false),
            ("fff..ps", false),
            ("fff..pSff", true),
            ("fff..pF.", false),
            ("fff..pF..", true),
            ("fff..pA", true),
        ];
        let policy = BreakerPolicy { failures: 3, open: Duration::from_secs(2) };
        for (events, admits) in cases {
            let (mut breaker, mut now) = (BreakerState::CLOSED, Duration::ZERO);
            for event in events.chars() {
                let is_probe = event.is_uppercase();
                match event.to_ascii_lowercase() {
                    '.' => now += Duration::from_secs(1),
                    'p' => assert!(breaker.admits(now) && breaker.begin(), "{events}"),
                    's' => breaker.end(is_probe, BreakerOutcome::Success, policy, now),
                    'f' => breaker.end(is_probe, BreakerOutcome::Failure, policy, now),
                    _ => breaker.end(is_probe, BreakerOutcome::Abandoned, policy, now),
                }
            }
            assert_eq!(breaker.admits(now), admits, "{events}");
        }
    }

    #[test]
    fn requests_earn_retries_up_to_a_bound() {
        for (requests, retries) in [(0, 100), (54, 110), (100_000, 1_000)] {
            let mut budget = RetryBudget::default();
            (0..requests).for_each(|_| budget.deposit());
            assert_eq!((0..2_000).filter(|_| budget.withdraw()).count(), retries);
        }
    }
}

mod cache_budget {
    use proxy::http_cache::cache::budget::SpaceBudget;

    #[test]
    fn space_is_taken_up_to_its_end_and_given_back() {
        let budget = SpaceBudget::new(10);
        let (mut first, mut second) = (budget.lease(), budget.lease());
        assert!(first.grow(6) && !second.grow(5) && second.grow(4));
        drop(first);
        assert_eq!(budget.taken(), 4);
        assert!(second.grow(6));
    }
}

mod cache_freshness {
    use std::time::{Duration, SystemTime, UNIX_EPOCH};

    use axum::http::header::{AUTHORIZATION, CACHE_CONTROL};
    use axum::http::{HeaderMap, HeaderName, Response, StatusCode};
    use proxy::http_cache::rules::freshness::{
        CacheDirectives, ExchangeTimes, Freshness, OriginFailure, SECONDS_MAX, storable,
    };

    /// 1994-11-06T08:49:37Z
    const NOW: u64 = 784_111_777;

    fn at(seconds: u64) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(seconds)
    }

    type Lines<'a> = &'a [(&'static str, &'a str)];

    fn freshness(status: u16, headers: Lines<'_>) -> Option<Freshness> {
        let headers: HeaderMap = headers
            .iter()
            .map(|(name, value)| {
                (HeaderName::from_static(name), value.parse().expect("it is valid"))
            })
            .collect();
        let exchange = ExchangeTimes { sent_at: at(NOW), received_at: at(NOW) };
        let status = StatusCode::from_u16(status).expect("it is valid");
        Freshness::of(&CacheDirectives::of(&headers), false, status, &headers, exchange)
    }

    #[test]
    fn lifetimes_and_ages_are_computed() {
        const SOON: &str = "Sun, 06 Nov 1994 08:50:37 GMT";
        const PAST: &str = "Sun, 06 Nov 1994 08:48:37 GMT";
        const DAYS_AGO: &str = "Thu, 27 Oct 1994 08:49:37 GMT";
        let cases: [(u16, Lines<'_>, Option<i64>); 13] = [
            (200, &[("cache-control", "max-age=60")], Some(60)),
            (200, &[("cache-control", "max-age=60, s-maxage=5")], Some(5)),
            (200, &[("cache-control", "max-age=60"), ("age", "100")], Some(-40)),
            (200, &[("cache-control", "max-age=60"), ("age", "10, 100")], Some(50)),
            (200, &[("cache-control", "max-age=60"), ("age", "-7")], Some(60)),
            (200, &[("cache-control", "max-age=90"), ("date", PAST)], Some(30)),
            (200, &[("expires", SOON)], Some(60)),
            (200, &[("expires", PAST)], Some(0)),
            (200, &[("expires", "0"), ("last-modified", DAYS_AGO)], Some(0)),
            (200, &[("last-modified", DAYS_AGO)], Some(86_400)),
            (302, &[("last-modified", DAYS_AGO)], None),
            (302, &[("last-modified", DAYS_AGO), ("cache-control", "public")], Some(86_400)),
            (200, &[], Some(0)),
        ];
        for (status, headers, expected) in cases {
            let found = freshness(status, headers).map(|it| it.remaining_seconds(at(NOW)));
            assert_eq!(found, expected, "{status} {headers:?}");
        }
    }

    #[test]
    fn stale_responses_are_served_as_far_as_they_permit() {
        // Seconds after the response came; fresh, while it is revalidated, if the origin is down, if it has an error.
        let cases = [
            ("max-age=10", 9, [true, true, true, true]),
            ("max-age=10", 10, [false, false, true, false]),
            ("max-age=10", 611, [false, false, false, false]),
            ("max-age=10, stale-while-revalidate=5", 15, [false, true, true, false]),
            ("max-age=10, stale-while-revalidate=5", 16, [false, false, true, false]),
            ("max-age=10, stale-if-error=5", 15, [false, false, true, true]),
            ("max-age=10, stale-if-error=5", 16, [false, false, false, false]),
            ("max-age=10, stale-if-error=5, must-revalidate", 15, [false; 4]),
            ("s-maxage=10", 15, [false; 4]),
            ("max-age=10, no-cache", 0, [false; 4]),
        ];
        for (text, after, expected) in cases {
            let found = freshness(200, &[("cache-control", text)]).unwrap();
            let now = at(NOW + after);
            let is_fresh = found.is_fresh(now);
            let found = [
                is_fresh,
                is_fresh || found.serves_while_revalidating(now),
                is_fresh || found.serves_in(OriginFailure::Unreachable, now),
                is_fresh || found.serves_in(OriginFailure::ServerError, now),
            ];
            assert_eq!(found, expected, "{text} after {after} s");
        }
    }

    #[test]
    fn seconds_are_found_among_directives() {
        let cases = [
            ("max-age=60", Some(60)),
            ("MaX-aGe=60", Some(60)),
            ("foo, max-age=60", Some(60)),
            ("max-age=\"60\"", Some(60)),
            ("max-age=0060", Some(60)),
            ("max-age=1, max-age=60", Some(1)),
            ("max-age=99999999999999999999999", Some(SECONDS_MAX)),
            ("max-age='60'", Some(0)),
            ("max-age=-60", Some(0)),
            ("max-age", Some(0)),
            ("max-age =60", None),
            ("a=\"max-age=60\"", None),
            ("a=\"\\\", max-age=60\"", None),
            ("s-maxage=60", None),
            ("", None),
        ];
        for (text, expected) in cases {
            assert_eq!(CacheDirectives::parse(text).seconds("max-age"), expected, "{text}");
        }
    }

    #[test]
    fn malformed_targeted_directives_are_ignored() {
        let cases = [
            ("max-age=60", Some(Some(60))),
            ("max-age=\"60\", private", Some(None)),
            ("max-age=1, a=(b c), max-age=2;d", Some(Some(2))),
            ("Max-Age=60", None),
            ("max-age=60, &&&", None),
            ("", None),
        ];
        for (text, expected) in cases {
            let headers = [(HeaderName::from_static("cdn-cache-control"), text.parse().unwrap())]
                .into_iter()
                .collect();
            let found = CacheDirectives::targeted(&headers).map(|it| it.seconds("max-age"));
            assert_eq!(found, expected, "{text}");
        }
    }

    #[test]
    fn responses_are_stored_as_they_permit() {
        let cases = [
            (200, "max-age=60", false, true),
            (200, "max-age=60", true, false),
            (200, "max-age=60, public", true, true),
            (200, "max-age=60, must-revalidate", true, true),
            (200, "s-maxage=60", true, true),
            (200, "private, max-age=60", false, false),
            (200, "no-store", false, false),
            (200, "no-cache", false, true),
            (200, "no-store, must-understand, max-age=60", false, true),
            (599, "no-store, must-understand, max-age=60", false, false),
            (599, "max-age=60", false, true),
            (599, "", false, false),
            (206, "max-age=60", false, false),
            (304, "max-age=60", false, false),
        ];
        for (status, text, has_credentials, expected) in cases {
            let mut request = HeaderMap::new();
            if has_credentials {
                request.insert(AUTHORIZATION, "Basic YTpi".parse().unwrap());
            }
            let response = Response::builder().status(status).header(CACHE_CONTROL, text);
            let response = response.body(()).unwrap().into_parts().0;
            let exchange = ExchangeTimes { sent_at: UNIX_EPOCH, received_at: UNIX_EPOCH };
            let found = storable(&request, &response, exchange).is_some();
            assert_eq!(found, expected, "{status} {text}, credentials: {has_credentials}");
        }
    }

    #[test]
    fn directives_for_shared_caches_replace_the_others() {
        let cases = [
            ("max-age=60", "no-store", Some(60)),
            ("no-store", "max-age=60", None),
            ("max-age=60, &&&", "no-store", None),
            ("max-age=60, &&&", "max-age=5", Some(5)),
        ];
        for (targeted, general, expected) in cases {
            let response = Response::builder().header("cdn-cache-control", targeted);
            let response = response.header(CACHE_CONTROL, general).body(()).unwrap().into_parts().0;
            let exchange = ExchangeTimes { sent_at: UNIX_EPOCH, received_at: UNIX_EPOCH };
            let found = storable(&HeaderMap::new(), &response, exchange);
            let found = found.map(|it| it.remaining_seconds(UNIX_EPOCH));
            assert_eq!(found, expected, "{targeted} / {general}");
        }
    }
}

mod cache_headers {
    use axum::http::{HeaderMap, HeaderName};
    use proxy::http_cache::rules::headers::remove_of_connection;

    #[test]
    fn headers_of_a_connection_are_removed() {
        let mut headers = HeaderMap::new();
        for name in ["a", "b", "c", "te", "keep-alive", "proxy-authorization", "upgrade"] {
            headers.insert(name, "1".parse().unwrap());
        }
        headers.append("connection", "A, close".parse().unwrap());
        headers.append("connection", "b".parse().unwrap());
        remove_of_connection(&mut headers);
        assert_eq!(headers.keys().map(HeaderName::as_str).collect::<Vec<_>>(), ["c"]);
    }
}

mod cache_invalidation {
    use axum::http::header::LOCATION;
    use axum::http::{HeaderName, StatusCode};
    use proxy::http_cache::rules::invalidation::{invalidates, named, tags};

    #[test]
    fn changes_invalidate_addresses_of_the_same_host() {
        let cases = [
            ("/c?d=e", &["/c?d=e"][..]),
            ("https://a.example/c", &["/c"]),
            ("https://a.example", &["/"]),
            ("https://a.example.com/c", &[]),
            ("http://a.example/c", &[]),
            ("https://b.example/c", &[]),
            ("c", &["/a/c"]),
            ("", &[]),
        ];
        for (text, expected) in cases {
            let response = [(LOCATION, text.parse().unwrap())].into_iter().collect();
            let found = named(&"/a/b".parse().unwrap(), "https://a.example", &response);
            assert_eq!(found, expected, "{text}");
        }
    }

    #[test]
    fn only_successful_changes_invalidate() {
        let cases = [
            ("POST", 200, true),
            ("M-SEARCH", 302, true),
            ("PUT", 500, false),
            ("GET", 200, false),
        ];
        for (method, status, expected) in cases {
            let method = method.parse().unwrap();
            let status = StatusCode::from_u16(status).unwrap();
            assert_eq!(invalidates(&method, status), expected, "{method} {status}");
        }
    }

    #[test]
    fn both_headers_have_tags() {
        let headers = [("cache-tag", "b, a c,,b"), ("surrogate-key", "d  e")];
        let headers =
            headers.map(|(name, it)| (HeaderName::from_static(name), it.parse().unwrap()));
        let headers = headers.into_iter().collect();
        assert_eq!(tags(&headers), ["a c", "b", "d", "e"]);
    }
}

mod cache_ranges {
    use axum::http::HeaderMap;
    use axum::http::header::{ETAG, IF_RANGE, RANGE};
    use proxy::http_cache::rules::ranges::{RangeSelection, part};

    #[test]
    fn ranges_are_parts_of_what_is_stored() {
        let cases = [
            ("bytes=0-1", RangeSelection::Bytes(0..2)),
            ("Bytes=0-1", RangeSelection::Bytes(0..2)),
            ("bytes=1-", RangeSelection::Bytes(1..10)),
            ("bytes=-3", RangeSelection::Bytes(7..10)),
            ("bytes=-30", RangeSelection::Bytes(0..10)),
            ("bytes=8-30", RangeSelection::Bytes(8..10)),
            ("bytes=0-18446744073709551615", RangeSelection::Bytes(0..10)),
            ("bytes=10-", RangeSelection::Unsatisfiable),
            ("bytes=-0", RangeSelection::Unsatisfiable),
            ("bytes=3-1", RangeSelection::Whole),
            ("bytes=0-1,3-4", RangeSelection::Whole),
            ("bytes=+0-1", RangeSelection::Whole),
            ("bytes=a-1", RangeSelection::Whole),
            ("bytes=-", RangeSelection::Whole),
            ("lines=0-1", RangeSelection::Whole),
        ];
        for (text, expected) in cases {
            let request = [(RANGE, text.parse().unwrap())].into_iter().collect();
            assert_eq!(part(&request, &HeaderMap::new(), 10), expected, "{text}");
        }
    }

    #[test]
    fn ranges_of_another_version_are_not_mixed() {
        let cases =
            [("\"a\"", "\"a\"", true), ("\"a\"", "\"b\"", false), ("W/\"a\"", "W/\"a\"", false)];
        for (stored, condition, expected) in cases {
            let stored = [(ETAG, stored.parse().unwrap())].into_iter().collect();
            let request = [(RANGE, "bytes=0-1"), (IF_RANGE, condition)];
            let request = request.map(|(name, it)| (name, it.parse().unwrap()));
            let found = part(&request.into_iter().collect(), &stored, 10);
            assert_eq!(found == RangeSelection::Bytes(0..2), expected, "{condition}");
        }
    }
}

mod cache_status {
    use axum::http::HeaderMap;
    use proxy::http_cache::rules::status::{CACHE_STATUS, CacheHandling, ForwardReason};

    #[test]
    fn each_handling_has_its_line() {
        let (why, is_stored, is_collapsed) = (ForwardReason::UriMiss, true, true);
        let cases = [
            (CacheHandling::Hit { remaining: -3 }, "roost; hit; ttl=-3"),
            (
                CacheHandling::Forwarded { why, is_stored, is_collapsed },
                "roost; fwd=uri-miss; stored; collapsed",
            ),
        ];
        for (handling, expected) in cases {
            let mut headers = HeaderMap::new();
            handling.add_to(&mut headers);
            assert_eq!(headers[CACHE_STATUS], expected);
        }
    }
}

mod cache_validation {
    use axum::http::header::{
        CONTENT_LENGTH, DATE, ETAG, IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED, RANGE,
    };
    use axum::http::{HeaderMap, HeaderName};
    use proxy::http_cache::rules::validation::{
        ask_for_all, ask_if_modified, is_not_modified, updated,
    };

    fn headers(lines: &[(HeaderName, &str)]) -> HeaderMap {
        lines
            .iter()
            .map(|(name, value)| (name.clone(), value.parse().expect("it is valid")))
            .collect()
    }

    #[test]
    fn clients_that_have_it_get_304() {
        const BEFORE: &str = "Sun, 06 Nov 1994 08:48:37 GMT";
        const AFTER: &str = "Sun, 06 Nov 1994 08:50:37 GMT";
        let stored = headers(&[(ETAG, "\"a\""), (LAST_MODIFIED, "Sun, 06 Nov 1994 08:49:37 GMT")]);
        let cases: [(&[(HeaderName, &str)], bool); 10] = [
            (&[], false),
            (&[(IF_NONE_MATCH, "\"a\"")], true),
            (&[(IF_NONE_MATCH, "W/\"a\"")], true),
            (&[(IF_NONE_MATCH, "\"b\", \"a\"")], true),
            (&[(IF_NONE_MATCH, "*")], true),
            (&[(IF_NONE_MATCH, "\"b\"")], false),
            (&[(IF_MODIFIED_SINCE, AFTER)], true),
            (&[(IF_MODIFIED_SINCE, BEFORE)], false),
            (&[(IF_NONE_MATCH, "\"b\""), (IF_MODIFIED_SINCE, AFTER)], false),
            (&[(IF_NONE_MATCH, "\"a\""), (IF_MODIFIED_SINCE, BEFORE)], true),
        ];
        for (request, expected) in cases {
            assert_eq!(is_not_modified(&headers(request), &stored), expected, "{request:?}");
        }
    }

    #[test]
    fn origins_are_asked_with_what_is_stored() {
        let mut request = headers(&[(IF_NONE_MATCH, "\"b\""), (RANGE, "bytes=0-1")]);
        ask_for_all(&mut request);
        assert!(request.is_empty());
        assert!(!ask_if_modified(&mut request, &headers(&[(DATE, "now")])));
        assert!(ask_if_modified(&mut request, &headers(&[(ETAG, "\"a\"")])));
        assert_eq!(request, headers(&[(IF_NONE_MATCH, "\"a\"")]));
    }

    #[test]
    fn not_modified_updates_headers_but_not_those_of_the_body() {
        let a = HeaderName::from_static("a");
        let stored = headers(&[(a.clone(), "1"), (ETAG, "\"a\""), (CONTENT_LENGTH, "5")]);
        let news = headers(&[(a.clone(), "2"), (ETAG, "\"b\""), (CONTENT_LENGTH, "0")]);
        let expected = headers(&[(a, "2"), (ETAG, "\"a\""), (CONTENT_LENGTH, "5")]);
        assert_eq!(updated(&stored, &news), expected);
    }
}

mod cache_vary {
    use axum::http::{HeaderMap, HeaderName};
    use proxy::http_cache::rules::vary::VarySelection;

    fn headers(lines: &[(&'static str, &str)]) -> HeaderMap {
        let line = |(name, value): &(&'static str, &str)| {
            (HeaderName::from_static(name), value.parse().expect("it is valid"))
        };
        let mut headers = HeaderMap::new();
        for (name, value) in lines.iter().map(line) {
            headers.append(name, value);
        }
        headers
    }

    #[test]
    fn requests_match_by_the_headers_that_the_response_names() {
        type Lines<'a> = &'a [(&'static str, &'a str)];
        let cases: [(&str, Lines<'_>, Lines<'_>, bool); 10] = [
            ("", &[("a", "1")], &[("a", "2")], true),
            ("A", &[("a", "1")], &[("a", "1"), ("b", "2")], true),
            ("A", &[("a", "1")], &[("a", "2")], false),
            ("A", &[("a", "1")], &[], false),
            ("A", &[], &[("a", "1")], false),
            ("A, b", &[("a", "1"), ("b", "1")], &[("a", "1"), ("b", "2")], false),
            ("a", &[("a", "1, 2")], &[("a", "1"), ("a", "2")], true),
            (
                "accept-encoding",
                &[("accept-encoding", "gzip, br")],
                &[("accept-encoding", "BR,gzip")],
                true,
            ),
            (
                "accept-encoding",
                &[("accept-encoding", "gzip")],
                &[("accept-encoding", "br")],
                false,
            ),
            ("a, *", &[], &[], false),
        ];
        for (vary, stored, asked, expected) in cases {
            let selection = VarySelection::of(&headers(stored), &headers(&[("vary", vary)]));
            let found = selection.is_some_and(|it| it.matches(&headers(asked)));
            assert_eq!(found, expected, "{vary}: {stored:?}, {asked:?}");
        }
    }
}

mod cli {
    use proxy::cli::{address, route, url};

    #[test]
    fn a_host_name_alone_means_https_and_a_port_alone_this_machine() {
        for (from, expected) in [
            ("Shop.example", "https://shop.example"),
            ("shop.example/api/", "https://shop.example/api"),
            ("http://shop.example/", "http://shop.example"),
            ("shop.localhost", "http://shop.localhost"),
            ("https://localhost", "https://localhost"),
            ("[::1]", "http://[::1]"),
        ] {
            assert_eq!(address(&route(from)), expected);
        }
        let expected = ["http://127.0.0.1:3000", "http://app:80", "https://app", "unix:/run/a"];
        assert_eq!([":3000", "app:80", "https://app", "unix:/run/a"].map(url), expected);
    }
}

mod compression {
    use axum::http::header::{ACCEPT_ENCODING, CONTENT_TYPE, ETAG, IF_MATCH, IF_NONE_MATCH};
    use axum::http::{Request, Response, StatusCode};
    use proxy::compression::CompressionPreferences;
    use proxy::http_cache::CacheBody;

    #[test]
    fn client_and_server_each_see_their_own_etag() {
        for (of_server, of_client, codings) in [
            (r#""a""#, r#"W/"roost-gzip-a""#, "gzip"),
            (r#""a""#, r#""a""#, "identity"),
            (r#"W/"a""#, r#"W/"a""#, "gzip"),
            ("a", "W/roost-gzip-a", "gzip"),
        ] {
            for status in [StatusCode::OK, StatusCode::NOT_MODIFIED] {
                let request = Request::get("/")
                    .header(ACCEPT_ENCODING, codings)
                    .header(IF_MATCH, format!("{of_client}, {of_client}"))
                    .header(IF_NONE_MATCH, of_client)
                    .header("if-range", of_client);
                let mut head = request.body(()).unwrap().into_parts().0;
                let negotiation = CompressionPreferences::begin(&mut head);
                assert_eq!(head.headers[IF_MATCH], format!("{of_server}, {of_server}"));
                assert_eq!(head.headers[IF_NONE_MATCH], of_server);
                assert_eq!(head.headers["if-range"], of_client);

                let response = Response::builder().status(status).header(ETAG, of_server);
                let response = response.header(CONTENT_TYPE, "text/css").body(CacheBody::default());
                assert_eq!(negotiation.finish(response.unwrap()).headers()[ETAG], of_client);
            }
        }
    }
}

mod edge_cache {
    use std::sync::Arc;

    use axum::body::Body as AxumBody;
    use axum::extract::Request;
    use axum::http::header::CACHE_CONTROL;
    use axum::response::Response;
    use boot::world;
    use http_body_util::BodyExt;
    use proxy::edge_cache::within;
    use proxy::http_cache::{HttpCache, HttpCacheConfig};

    #[tokio::test]
    async fn responses_of_functions_are_cached() {
        #[expect(clippy::disallowed_methods, reason = "there is no node")]
        let spawn = |task| drop(tokio::spawn(task));
        let setup = HttpCacheConfig {
            memory_bytes_max: 1 << 20,
            disk: None,
            clock: Arc::new(world::wall),
            spawn: Arc::new(spawn),
        };
        let cache = HttpCache::open(setup).unwrap();
        let origin = async |request: Request| {
            let response = Response::builder().header(CACHE_CONTROL, "max-age=60");
            response.body(AxumBody::from(request.uri().path().to_owned())).unwrap()
        };
        for expected in ["roost; fwd=uri-miss; stored", "roost; hit; ttl="] {
            let request = Request::get("/media/a").body(AxumBody::empty()).unwrap();
            let response = within(&cache, None, request, origin).await.unwrap();
            let status = response.headers()["cache-status"].to_str().unwrap().to_owned();
            let body = response.into_body().collect().await.unwrap().to_bytes();
            assert!(status.starts_with(expected) && body == "/media/a", "{status}");
        }
    }
}

mod fields {
    use actors::upstreams::api::FieldRule;
    use proxy::forward::rewrite;
    use serde_json::from_str;

    #[test]
    fn fields_are_removed_set_and_renamed() {
        let cases = [
            ("a", r#""remove""#, r#" {"a":1,"\u0061":2,"A":3,"b":1e999}"#, Some(r#"{"b":1e999}"#)),
            ("a.b", r#""remove""#, r#"[{"a":[{"b":1}, 2]}, null]"#, Some(r#"[{"a":[{},2]},null]"#)),
            (
                "a.b",
                r#"{"set":null}"#,
                r#"[{"a":{}},{}]"#,
                Some(r#"[{"a":{"b":null}},{"a":{"b":null}}]"#),
            ),
            ("a.b", r#"{"set":1}"#, r#"{"a":null}"#, None),
            ("is", r#""remove""#, r#"{"iſ":1}"#, Some("{}")),
            ("a", r#"{"rename":"b"}"#, r#"{"a":"한\n","B":2}"#, Some(r#"{"b":"한\n"}"#)),
            ("a", r#""remove""#, r#"{"a":1}{"a":2}"#, None),
            ("a", r#""remove""#, &("[".repeat(33) + &"]".repeat(33)), None),
        ];
        for (field, action, body, expected) in cases {
            let rule = FieldRule { field: field.to_owned(), action: from_str(action).unwrap() };
            assert_eq!(rewrite(body.as_bytes(), &[rule]).ok().as_deref(), expected, "{body}");
        }
    }
}

mod purges {
    use proxy::edge_cache::addresses;

    #[test]
    fn urls_are_addresses_of_the_cache() {
        let cases = [
            (
                "https://IMG.example:8080/a?b=c#d",
                &["http://img.example/a?b=c", "https://img.example/a?b=c", "/a?b=c"][..],
            ),
            ("http://img.example", &["http://img.example/", "https://img.example/", "/"]),
            ("/media/a", &["/media/a"]),
            ("/a b", &[]),
        ];
        for (url, expected) in cases {
            assert_eq!(addresses(url), expected, "{url}");
        }
    }
}

mod settings {
    use actors::upstreams::api::SetUpstream;
    use config::Config;

    fn read(tables: &[&str]) -> Result<Vec<SetUpstream>, String> {
        let config =
            tables.iter().fold(Config::default(), |it, text| it.with_table("upstreams", text));
        proxy::plugin::read(&config).map_err(|error| error.to_string())
    }

    #[test]
    fn a_table_is_a_route_and_a_server() {
        let table = "host = \"Img.example\"\nurl = \"http://10.0.0.7:9000/\"";
        let upstream = read(&[table]).unwrap().remove(0);
        let found = (&*upstream.routes[0].host, &*upstream.servers[0].url);
        assert_eq!(found, ("img.example", "http://10.0.0.7:9000"));
    }

    #[test]
    fn wrong_upstreams_are_refused_with_reasons() {
        let url = "url = \"http://a\"";
        let host = "host = \"a\"";
        let cases: [(&[&str], &str); 9] = [
            (&["name = \"a\"\nservers = []"], "The field routes needs"),
            (&[url], "missing field `host`"),
            (&[&format!("{host}\n{url}\nport = 1")], "unknown field `port`"),
            (&[&format!("host = \"\"\n{url}")], "`host` is a name"),
            (&[&format!("host = \"a:1\"\n{url}")], "`host` is a name"),
            (&[&format!("{host}\nurl = \"a:1\"")], "`url` is a scheme"),
            (&[&format!("{host}\nurl = \"ftp://a\"")], "`url` is a scheme"),
            (&[&format!("{host}\nurl = \"http://a/b\"")], "`url` is a scheme"),
            (&[&format!("{host}\n{url}"), &format!("{host}\n{url}")], "another upstream"),
        ];
        for (tables, expected) in cases {
            let error = read(tables).unwrap_err();
            assert!(error.contains("[upstreams] ") && error.contains(expected), "{error}");
        }
    }
}

mod shared_invalidations {
    use entity::Offset;
    use proxy::http_cache::CachePurge;
    use proxy::shared::tier::KnownInvalidations;

    #[test]
    fn entries_are_invalid_if_a_later_purge_concerns_them_or_is_unknown() {
        let tag = |at, name: &str| (Offset(at), vec![CachePurge::Tag(name.to_owned())]);
        // The log is at 9. The entries read from it, and the first position at which an entry is valid.
        let cases = [
            (vec![], 9),
            (vec![tag(7, "b"), tag(8, "b"), tag(9, "b")], 6),
            (vec![tag(7, "b"), tag(8, "a"), tag(9, "b")], 8),
            (vec![(Offset(8), vec![CachePurge::Address("/a".to_owned())]), tag(9, "b")], 8),
            (vec![tag(7, "b"), (Offset(8), vec![CachePurge::All]), tag(9, "b")], 8),
            (vec![tag(5, "b"), tag(8, "b"), tag(9, "b")], 7),
            (vec![tag(7, "b"), tag(8, "b")], 9),
        ];
        for (history, expected) in cases {
            let mut known = KnownInvalidations::new();
            known.resume(Offset(9), &history);
            let first = (0..=9).find(|it| !known.is_purged(Offset(*it), "/a", &["a".to_owned()]));
            assert_eq!((first, known.position()), (Some(expected), Some(Offset(9))), "{history:?}");
        }
    }
}

mod shared_settings {
    use config::Config;
    use proxy::shared::settings::{SECTION, SharedCacheServer};

    #[test]
    fn settings_are_checked_and_no_password_is_shown() {
        let cases = [
            ("url", "", "Ok(None)"),
            ("url", "redis://:hunter2@127.0.0.1", "Ok(Some(127.0.0.1:6379))"),
            ("url", "rediss://ann:hunter2@localhost:7/3", "Ok(Some(localhost:7))"),
            ("url", "http://:hunter2@127.0.0.1", "url: expected redis://"),
            ("url", "redis://:hunter2@127.0.0.1/first", "url: expected redis://"),
            ("url", "redis://:hunter2@", "url: expected redis://"),
            ("password", "hunter2", "unknown field `password`"),
            ("password_file", "/no/such/file", "password_file: /no/such/file: No such file"),
            ("timeout_ms", "0", "timeout_ms is 0; expected a number from 1 to 10000"),
        ];
        for (name, value, expected) in cases {
            let config = Config::default().with(SECTION.name, "url", "redis://:hunter2@127.0.0.1");
            let read =
                format!("{:?}", SharedCacheServer::read(&config.with(SECTION.name, name, value)));
            assert!(read.contains(expected) && !read.contains("hunter2"), "{value}: {read}");
        }
    }
}

mod shared_slot {
    use boot::secret::ClusterSecret;
    use proxy::shared::tier::SlotDeriver;

    #[test]
    fn a_value_belongs_to_one_label_and_one_secret() {
        let (ours, theirs) =
            (SlotDeriver::of(&ClusterSecret::random()), SlotDeriver::of(&ClusterSecret::random()));
        let sealed = ours.get("a").seal(b"value".to_vec());
        assert_eq!(ours.get("a").open(&mut sealed.clone()), Some(&b"value"[..]));
        for other in [ours.get("b"), theirs.get("a")] {
            assert_ne!(other.name, ours.get("a").name);
            assert_eq!(other.open(&mut sealed.clone()), None);
        }
        for at in 0..sealed.len() {
            let mut damaged = sealed.clone();
            damaged[at] ^= 1;
            assert_eq!(ours.get("a").open(&mut damaged), None);
            assert_eq!(ours.get("a").open(&mut sealed[..at].to_vec()), None);
        }
    }
}

mod spool {
    use std::collections::BTreeMap;
    use std::io;
    use std::sync::Arc;

    use axum::body::Body;
    use proxy::spool::{BLOCK_BYTES, Spool, SpoolSpace, SpoolUsage};
    use tasks::Shared;

    fn space(free_bytes_min: u64) -> Arc<SpoolSpace> {
        let usage = Shared::new(SpoolUsage { free_blocks: 8, held_blocks: BTreeMap::new() });
        Arc::new(SpoolSpace { folder: std::env::temp_dir(), free_bytes_min, usage })
    }

    async fn write(
        space: &Arc<SpoolSpace>,
        client: &str,
        blocks: usize,
    ) -> Result<Body, io::ErrorKind> {
        let spool = Spool::new(Arc::clone(space), client.parse().expect(client));
        spool
            .append(&vec![0; blocks * BLOCK_BYTES])
            .await
            .map(Spool::into_body)
            .map_err(|it| it.kind())
    }

    #[tokio::test]
    async fn all_files_share_one_limit_until_their_bodies_are_dropped() {
        let shared = space(0);
        let mut held = Vec::new();
        for (client, blocks) in [("10.0.0.1", 4), ("10.0.0.2", 2), ("10.0.0.3", 1), ("10.0.0.4", 1)]
        {
            held.push(write(&shared, client, blocks).await.unwrap());
        }
        assert_eq!(write(&shared, "10.0.0.5", 1).await.err(), Some(io::ErrorKind::StorageFull));
        drop(held);
        assert_eq!(write(&shared, "10.0.0.5", 4).await.err(), None);
        assert_eq!(
            write(&space(u64::MAX), "10.0.0.5", 1).await.err(),
            Some(io::ErrorKind::StorageFull)
        );
    }

    #[tokio::test]
    async fn the_uploads_of_one_client_leave_room_for_others() {
        let shared = space(0);
        let first = write(&shared, "fd00::1", 3).await.unwrap();
        assert_eq!(write(&shared, "fd00::2", 2).await.err(), Some(io::ErrorKind::StorageFull));
        assert_eq!(write(&shared, "fd01::1", 2).await.err(), None);
        drop(first);
        assert_eq!(shared.usage.with(|it| (it.free_blocks, it.held_blocks.len())), (8, 0));
    }
}
