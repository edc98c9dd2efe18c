//! Unit tests of the crate `client`.
//!
//! Covers: `client`.

mod access {
    use client::access::{ClusterAccess, LoginRole};

    #[test]
    fn a_credential_without_an_address_is_for_this_machine() {
        let access =
            ClusterAccess::find(LoginRole::Operator, &[], None, Some("hidden".to_owned())).unwrap();
        assert_eq!(format!("{access:?}"), r#"Access { to: ["http://127.0.0.1:8080"], .. }"#);
    }
}

mod api {
    use std::time::Duration;

    use axum::http::Method;
    use client::api::{ApiCall, ApiClient, ApiError, judge};

    #[tokio::test]
    async fn a_caller_chooses_how_long_it_waits() {
        let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let api = ApiClient::new(&format!("http://{}", silent.local_addr().unwrap())).unwrap();
        let api = api.once().waiting(Duration::from_millis(20));
        let call = ApiCall {
            method: Method::GET,
            path: "/".into(),
            token: None,
            key: "a".into(),
            body: None,
        };
        let answer = tokio::time::timeout(Duration::from_secs(30), api.send(&call)).await;
        assert!(matches!(answer, Ok(Err(ApiError::Unavailable { .. }))), "{answer:?}");
    }

    #[test]
    fn answers_are_judged() {
        let judged = |status, body: &str| judge("GET /".to_owned(), status, body.as_bytes());
        let is_again = |status| matches!(judged(status, "{}"), Err(ApiError::Unavailable { .. }));
        assert!([429, 502, 503, 504].into_iter().all(is_again));
        assert!(![200, 201, 204, 401, 404, 409, 422, 500].into_iter().any(is_again));
        assert_eq!(judged(200, "{\"a\":1}").unwrap()["a"], 1);
        let page = judged(200, "<html>\x1b[2J").unwrap_err().to_string();
        assert_eq!(page, "GET /: refused with status 200: <html>\\u001b[2J");
    }
}

mod consumers {
    use client::operate::consumers::{positions, summary};
    use client::status::ConsumerStatus;
    use entity::Time;

    #[test]
    fn consumers_are_shown_together_and_by_shard() {
        let search = |shard, lag, is_behind| ConsumerStatus {
            name: "search".to_owned(),
            shard,
            position: 7,
            lag,
            oldest_at: (lag > 0).then_some(Time(u64::from(shard) * 1_000_000)),
            is_behind,
        };
        let all = [search(1, 0, false), search(2, 3, true), search(3, 4, false)];
        let words = |text: &str| -> Vec<String> {
            text.lines()
                .skip(1)
                .map(|it| it.split_whitespace().collect::<Vec<_>>().join(" "))
                .collect()
        };
        assert_eq!(words(&summary(&all, Time(9_000_000))), ["search 7 7 s 3 2"]);
        let rows = ["1 7 0 - consuming", "2 7 3 7 s FALLEN BEHIND", "3 7 4 6 s consuming"];
        assert_eq!(words(&positions("search", &all, Time(9_000_000))), rows);
        assert_eq!(words(&positions("other", &all, Time(0))), [""; 0]);
    }
}

mod functions {
    use client::operate::functions::merge_route;
    use serde_json::json;

    #[test]
    fn a_route_can_ask_for_https_and_never_loses_it() {
        let mut routes = vec![json!({ "host": "a.test", "api_key": {} })];
        for (route, is_changed) in [
            ("http://a.test", false),
            ("https://a.test/", true),
            ("a.test", false),
            ("https://a.test/b", true),
            ("https://a.test/b", false),
        ] {
            assert_eq!(merge_route(&mut routes, route), is_changed, "{route}");
        }
        let kept = json!({ "host": "a.test", "api_key": {}, "https": true });
        assert_eq!(routes, [kept, json!({ "host": "a.test", "path": "/b", "https": true })]);
    }
}

mod jobs {
    use actors::jobs::api::{
        Counts, JobId, JobStage, JobView, LeaseView, Priority, Progress, QueueId, WorkerId,
    };
    use actors::jobs::operate::QueueStatus;
    use client::operate::jobs::{job_table, queue_table};
    use entity::{Id, Time};

    #[test]
    fn queues_and_jobs_are_shown() {
        let queue = QueueStatus {
            queue: QueueId::system("mail.send"),
            is_paused: true,
            counts: Counts { ready: 3, dead: 1, ..Counts::default() },
            oldest_ready_at: Some(Time(4_000_000)),
            sweeps: Vec::new(),
            silent_partitions: 0,
        };
        let text = queue_table(&[queue], Time(9_000_000));
        let row: Vec<_> = text.lines().last().unwrap().split_whitespace().collect();
        assert_eq!(row, ["mail.send", "NO", "5", "s", "3", "0", "0", "0", "1", "0", "0"]);

        let (since, until) = (Time(8_000_000), Time(9_000_000));
        let worker = Some(WorkerId { node: 2, life: 7 });
        let job = JobView {
            job: JobId(Id(1)),
            stage: JobStage::Running(LeaseView { since, until, worker, is_cancelled: false }),
            attempts: 2,
            payload: "a\nb".repeat(40),
            priority: Priority::Normal,
            group: None,
            progress: Progress { done: 1, total: Some(4) },
            checkpoint: None,
            error: None,
        };
        let text = job_table(&[job], Time(9_000_000));
        assert!(text.contains("running  1 s    2     1/4       2         -      a b"), "{text}");
    }
}

mod moment {
    use client::operate::keys::{parse, shown};
    use entity::Time;

    #[test]
    fn times_have_three_forms() {
        let cases = [
            ("1d 12h", Some("1970-01-02T12:00:00Z")),
            ("2027-01-31", Some("2027-01-31T00:00:00Z")),
            ("2027-01-31T12:30:00Z", Some("2027-01-31T12:30:00Z")),
            ("2027-02-31", None),
            ("90", None),
            ("9000y", Some("9999-12-31T23:59:59Z")),
        ];
        for (text, expected) in cases {
            let time = parse(text, |duration| Time::default() + duration);
            assert_eq!(time.ok().map(shown).as_deref(), expected, "{text}");
        }
    }
}

mod proof {
    use client::operate::options::local_url;

    #[test]
    fn the_settings_lead_only_to_a_node_on_this_machine() {
        for (listen, expected) in [
            ("0.0.0.0:443", Some("http://127.0.0.1:443")),
            ("[::1]:9000", Some("http://[::1]:9000")),
            ("192.0.2.1:443", None),
            ("127.0.0.1:0", None),
        ] {
            assert_eq!(local_url(listen.parse().unwrap()).as_deref(), expected);
        }
    }
}

mod table {
    use client::operate::table::{TextTable, bytes};

    #[test]
    fn bytes_are_short() {
        let cases = [(0, "0 B"), (1_023, "1023 B"), (1_536, "1.5 KiB"), (64 << 20, "64.0 MiB")];
        for (number, expected) in cases {
            assert_eq!(bytes(number), expected);
        }
    }

    #[test]
    fn columns_are_as_wide_as_what_is_in_them() {
        let mut table = TextTable::new(&["a", "long head", "c"]);
        table.row(["wide cell", "b", ""].map(str::to_owned).to_vec());
        assert_eq!(table.to_string(), "a          long head  c\nwide cell  b\n");
    }
}

mod transport {
    use axum::http::Method;
    use client::transport::{ApiTransport, origin};

    #[test]
    fn addresses_have_one_spelling() {
        let cases = [
            ("http://127.0.0.1:8080", Some("http://127.0.0.1:8080")),
            ("HTTPS://LocalHost:443/", Some("https://localhost")),
            ("https://[::1]:80", Some("https://[::1]:80")),
            ("localhost:8080", None),
            ("ftp://localhost", None),
            ("http://localhost/v2", None),
            ("http://localhost/?a", None),
            ("http://ann@localhost", None),
            ("", None),
        ];
        for (to, expected) in cases {
            assert_eq!(origin(to).ok().as_deref(), expected, "{to}");
        }
    }

    #[test]
    fn a_name_leads_to_no_other_route() {
        let transport = ApiTransport::new(&["http://localhost".to_owned()], "").unwrap();
        let is_taken =
            |name| transport.request(0, Method::DELETE, &format!("/v2/a/keys/{name}")).is_ok();
        assert!(["a.b", "a%20b", "a?path=/../b"].into_iter().all(is_taken));
        assert!(!["..", ".", "%2E.", "../b", "..\\b", "a#b", ".\t."].into_iter().any(is_taken));
    }
}
