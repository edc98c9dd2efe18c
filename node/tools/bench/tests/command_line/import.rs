//! Unit tests of `bench::import`. Within the library, they would have it compiled twice.

mod graph {
    use bench::import::graph::{Graph, handle};
    use bench::import::input;

    #[test]
    fn edges_go_both_ways_and_count_once() {
        let edges = [[7, 2], [2, 7], [2, 9]];
        let graph = Graph::of(&edges, usize::MAX);
        assert_eq!(graph.people, [2, 7, 9]);
        assert_eq!(graph.follows, [(0, 1), (0, 2), (1, 0), (2, 0)]);
        let graph = Graph::of(&edges, 2);
        assert_eq!((graph.people, graph.follows), (vec![2, 7], vec![(0, 1), (1, 0)]));
    }

    #[test]
    fn arbitrary_input_is_a_graph_or_refused() {
        fuzz::target("import-graph").seeds(["12 7\n# none\n\n2\t9\r\n", "3 3"]).run(|bytes| {
            let Ok(edges) = input::parse_edges(bytes) else { return };
            let graph = Graph::of(&edges, 5);
            let count = graph.people.len();
            assert!(count <= 5 && graph.people.is_sorted());
            assert!(graph.follows.iter().all(|(one, other)| one.max(other) < &count));
        });
    }

    #[test]
    fn handles_are_long_enough() {
        assert_eq!([0, 7, 12_345].map(handle), ["p0000", "p0007", "p12345"]);
    }
}

mod input {
    use bench::import::input::{edge, parse_edges, parse_posts};

    #[test]
    fn a_byte_order_mark_crlf_and_empty_lines_change_nothing() {
        let variants =
            |text: &str| [text.to_owned(), format!("\u{feff}\n{text}\n").replace('\n', "\r\n")];
        for text in variants("# people\n0 1\n\n1\t2") {
            assert_eq!(parse_edges(text.as_bytes()), Ok(vec![[0, 1], [1, 2]]), "{text}");
        }
        for text in variants("id,post\n1,\"안녕, \"\"a\"\"\nb\"\n\n,5\" disk") {
            let posts = parse_posts(text.as_bytes(), usize::MAX).expect(&text);
            assert_eq!(posts, ["안녕, \"a\"\nb", "5\" disk"], "{text}");
        }
    }

    #[test]
    fn lines_are_two_numbers() {
        assert_eq!(edge("12 7"), Ok([12, 7]));
        for text in ["12", "12,7", "12 7 1", "a b", "1 -2", "1.2", "3 3"] {
            assert!(edge(text).is_err(), "{text}");
        }
    }

    #[test]
    fn errors_name_the_line_and_the_cause() {
        let cases: [(&[u8], u64, &str); 11] = [
            (b"", 1, "expected one column"),
            (b"post;reply\na;b\n", 1, "expected one column"),
            (b"My posts\npost\n", 1, "expected one column"),
            (b"\npost,post\na,b\n", 2, "expected one column"),
            (b"post,reply\r\n\r\na,b\r\n\r\nc\r\n", 5, "expected 2 fields"),
            (b"post,reply\n\"a\nb\",c\n,d\n", 4, "is empty"),
            (b"post,reply\na,\"b\nc,d\n", 2, "quote"),
            (b"post,reply\n\"a\" b,c\n", 2, "quote"),
            (b"post\n\"", 2, "quote"),
            (b"post\nok\ncaf\xe9\n", 3, "not UTF-8"),
            (b"\xff\xfep\0", 1, "not UTF-8"),
        ];
        for (bytes, line, cause) in cases {
            let error = parse_posts(bytes, usize::MAX).expect_err(cause);
            assert!(error.0 == line && error.1.contains(cause), "{error:?}");
        }
    }

    #[test]
    fn arbitrary_input_is_a_column_or_refused() {
        let seeds = ["post\nhello\n", "id,post\n1,\"a, \"\"b\"\"\n\"\n2,c\n", "post,post\na\n"];
        fuzz::target("import-texts").seeds(seeds).inputs(2_000).run(|bytes| {
            let Ok(texts) = parse_posts(bytes, 5) else { return };
            assert!(texts.len() <= 5);
        });
    }
}

mod lanes {
    use bench::import::lanes::{Watermark, run};
    use client::api::ApiError;

    #[test]
    fn the_watermark_stops_at_a_gap() {
        let mut watermark = Watermark::new(3);
        let lows = [5, 3, 7, 4, 6].map(|item| watermark.add(item));
        assert_eq!(lows, [3, 4, 4, 6, 8]);
    }

    #[tokio::test]
    async fn a_lane_keeps_its_order() {
        let mut seen = Vec::new();
        let work = async |item: usize| Ok(item);
        let done = run(
            0..100,
            |item| item % 7,
            work,
            |item, result: usize| {
                assert_eq!(item, result);
                seen.push(item);
                Ok(())
            },
        );
        done.await.expect("nothing fails");
        for lane in 0..7 {
            let of_lane: Vec<_> = seen.iter().filter(|it| *it % 7 == lane).collect();
            assert!(of_lane.is_sorted(), "{of_lane:?}");
        }
        assert_eq!(seen.len(), 100);
    }

    #[tokio::test]
    async fn the_first_error_ends_everything() {
        let work = |item: usize| async move {
            match item {
                3 => Err(ApiError::Address { to: String::new() }.into()),
                _ => Ok(()),
            }
        };
        let mut count = 0;
        let done = run(
            0..10,
            |_| 0,
            work,
            |_, ()| {
                count += 1;
                Ok(())
            },
        );
        done.await.expect_err("item 3 fails");
        assert_eq!(count, 3);
    }
}

mod state {
    use std::collections::BTreeMap;
    use std::fs::OpenOptions;
    use std::io::Write;
    use std::os::unix::fs::PermissionsExt;

    use bench::import::state::ImportState;
    use bench::import::{Graph, ImportPhase, ImportPlan, ImportedAccount};
    use boot::world;

    fn plan(seed: u64) -> ImportPlan {
        ImportPlan { graph: Graph::default(), posts: Vec::new(), seed }
    }

    fn account(name: &str) -> ImportedAccount {
        ImportedAccount { user: name.to_owned(), token: format!("roost_{name}") }
    }

    #[test]
    fn the_next_run_goes_on() {
        let path = std::env::temp_dir().join(format!("roost-state-{}.jsonl", world::id()));
        let mut first = ImportState::open(&path, &plan(1), "a").expect("a new file");
        first.add(3, account("c")).expect("written");
        first.set_done(ImportPhase::Follows, 10).expect("written");
        first.set_done(ImportPhase::Follows, 20).expect("written");
        let mut file = OpenOptions::new().append(true).open(&path).expect("it is there");
        file.write_all(b"{\"done\":{\"phase\":\"pos").expect("written");

        let second = ImportState::open(&path, &plan(1), "a").expect("the same import");
        assert_eq!(second.header, first.header);
        assert_eq!(second.accounts, BTreeMap::from([(3, account("c"))]));
        assert_eq!((second.done(ImportPhase::Follows), second.done(ImportPhase::Posts)), (20, 0));
        let mode = std::fs::metadata(&path).expect("it is there").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);

        let text = std::fs::read_to_string(&path).expect("it is there");
        assert!(text.ends_with('\n'), "{text}");
        let error = ImportState::open(&path, &plan(2), "a").expect_err("another seed");
        assert!(error.to_string().contains("another seed"), "{error}");
        std::fs::remove_file(&path).expect("it is there");
    }
}

mod verify {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use bench::import::verify::{FeedDifferences, FeedItemBody, compare, settled};
    use tokio::time::{Instant, sleep};

    /// A feed as `post author text`, oldest first; the right one has a and b by x, and c by y.
    #[track_caller]
    fn check(found: &[&str], expected: (u64, u64, u64, u64)) {
        let right = BTreeMap::from([("x".to_owned(), vec!["a", "b"]), ("y".to_owned(), vec!["c"])]);
        let item = |text: &&str| {
            let [post, handle, body] = text.split(' ').collect::<Vec<_>>()[..] else {
                panic!("{text}")
            };
            let [post, handle, body] = [post, handle, body].map(str::to_owned);
            FeedItemBody { post, handle, body }
        };
        let found: Vec<FeedItemBody> = found.iter().map(item).collect();
        let FeedDifferences { missing, twice, foreign, disordered } = compare(&right, &found);
        assert_eq!((missing, twice, foreign, disordered), expected);
    }

    #[test]
    fn feeds_are_compared() {
        check(&["1 x a", "2 y c", "3 x b"], (0, 0, 0, 0));
        check(&["2 y c", "1 x a", "3 x b"], (0, 0, 0, 0));
        check(&["1 x a", "2 y c"], (1, 0, 0, 0));
        check(&[], (3, 0, 0, 0));
        check(&["1 x a", "2 y c", "3 x b", "1 x a"], (0, 1, 0, 0));
        check(&["1 x a", "2 y c", "3 x b", "4 x b"], (0, 1, 0, 0));
        check(&["1 x a", "2 y c", "3 x b", "4 x z", "5 z a"], (0, 0, 2, 0));
        check(&["3 x b", "2 y c", "1 x a"], (0, 0, 0, 1));
        check(&["1 x a", "2 x c", "3 x b"], (1, 0, 1, 0));
    }

    /// The posts that each feed lacks in the end, if its one post arrives after this many seconds and a reply is
    /// `latency` old.
    async fn missing(arrivals: &'static [u64], latency: Duration) -> Vec<u64> {
        let begun = Instant::now();
        let examine = move |person: usize| async move {
            let missing = u64::from(begun.elapsed().as_secs() < arrivals[person]);
            sleep(latency).await;
            Ok((1 - missing, FeedDifferences { missing, ..FeedDifferences::default() }))
        };
        let feeds = settled(arrivals.len(), 2, examine).await.expect("no read fails");
        feeds.iter().map(|(_, found)| found.missing).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_post_is_awaited_while_other_feeds_get_theirs() {
        assert_eq!(missing(&[100, 75, 50, 25, 0], Duration::ZERO).await, [0; 5]);
        assert_eq!(missing(&[100, 25, 0], Duration::ZERO).await, [1, 0, 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_read_that_began_after_the_timeout_finds_a_post_missing() {
        assert_eq!(missing(&[60], Duration::from_secs(40)).await, [0]);
    }
}
