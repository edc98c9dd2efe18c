//! Unit tests of the crate `proxy`.
//!
//! Covers: `proxy`.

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
    use proxy::compression::Negotiation;
    use proxy::http_cache::Body;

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
                let negotiation = Negotiation::begin(&mut head);
                assert_eq!(head.headers[IF_MATCH], format!("{of_server}, {of_server}"));
                assert_eq!(head.headers[IF_NONE_MATCH], of_server);
                assert_eq!(head.headers["if-range"], of_client);

                let response = Response::builder().status(status).header(ETAG, of_server);
                let response = response.header(CONTENT_TYPE, "text/css").body(Body::default());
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
    use proxy::http_cache::Purge;
    use proxy::shared::tier::KnownInvalidations;

    #[test]
    fn entries_are_invalid_if_a_later_purge_concerns_them_or_is_unknown() {
        let tag = |at, name: &str| (Offset(at), vec![Purge::Tag(name.to_owned())]);
        // The log is at 9. What is read of it, and the first position at which an entry is valid.
        let cases = [
            (vec![], 9),
            (vec![tag(7, "b"), tag(8, "b"), tag(9, "b")], 6),
            (vec![tag(7, "b"), tag(8, "a"), tag(9, "b")], 8),
            (vec![(Offset(8), vec![Purge::Address("/a".to_owned())]), tag(9, "b")], 8),
            (vec![tag(7, "b"), (Offset(8), vec![Purge::All]), tag(9, "b")], 8),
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
    use boot::secret::Secret;
    use proxy::shared::tier::SlotDeriver;

    #[test]
    fn a_value_belongs_to_one_label_and_one_secret() {
        let (ours, theirs) =
            (SlotDeriver::of(&Secret::random()), SlotDeriver::of(&Secret::random()));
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
