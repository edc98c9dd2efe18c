//! Unit tests of the crate `bench`.
//!
//! Covers: `bench`.

mod figure {
    use bench::figure::{BenchFigure, heading};

    #[test]
    fn people_read_a_table_and_programs_a_line_of_json() {
        let of_all = BenchFigure::new("failover", "p99_ms", 840.0, "ms");
        let figure = BenchFigure { case: "writes".to_owned(), ..of_all.clone() };
        let table = [heading(), figure.to_string(), of_all.to_string()];
        assert_eq!(
            table,
            [
                "bench        metric                        value unit           case",
                "failover     p99_ms                       840.00 ms             writes",
                "failover     p99_ms                       840.00 ms",
            ]
        );
        let line = serde_json::to_string(&of_all).unwrap();
        assert_eq!(line, r#"{"bench":"failover","metric":"p99_ms","value":840.0,"unit":"ms"}"#);
    }
}

mod progress {
    use std::io;
    use std::sync::mpsc::{Receiver, Sender, channel};
    use std::time::Duration;

    use bench::progress::BenchProgress;
    use indicatif::{ProgressDrawTarget, TermLike};
    use tokio::time::Instant;

    /// A fake terminal that forwards its output.
    #[derive(Debug)]
    struct Paper(Sender<String>);

    impl TermLike for Paper {
        fn width(&self) -> u16 {
            80
        }

        fn move_cursor_up(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn move_cursor_down(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn move_cursor_right(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn move_cursor_left(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn write_line(&self, text: &str) -> io::Result<()> {
            self.write_str(text)
        }

        fn write_str(&self, text: &str) -> io::Result<()> {
            self.0.send(text.to_owned()).map_err(io::Error::other)
        }

        fn clear_line(&self) -> io::Result<()> {
            Ok(())
        }

        fn flush(&self) -> io::Result<()> {
            Ok(())
        }
    }

    fn paper() -> (BenchProgress, Receiver<String>) {
        let (sender, drawn) = channel();
        (BenchProgress::on(ProgressDrawTarget::term_like(Box::new(Paper(sender)))), drawn)
    }

    #[test]
    fn people_see_what_is_done_and_how_far_it_is() {
        let (progress, drawn) = paper();
        let seen = || drawn.try_iter().collect::<String>();
        progress.within("round 1 of 2: ");
        assert_eq!(seen().trim(), "", "nothing has begun");
        progress.begin("starting 3 nodes");
        assert!(seen().contains("round 1 of 2: starting 3 nodes ..."));
        progress.within("");
        progress.begin_items("opening sockets", 7);
        progress.advance();
        progress.aside(|| assert!(seen().contains("opening sockets")));
        assert!(seen().contains(" 1/7 "));
        progress.clear();
        seen();
        progress.aside(|| ());
        assert_eq!(seen().trim(), "", "it is away");
    }

    #[tokio::test(start_paused = true)]
    async fn a_sleep_lasts_as_long_as_it_should_whether_or_not_it_is_drawn() {
        let (progress, drawn) = paper();
        for progress in [progress, BenchProgress::hidden()] {
            let began = Instant::now();
            progress.sleep("measuring", Duration::from_millis(1_050)).await;
            assert_eq!(began.elapsed(), Duration::from_millis(1_050));
        }
        assert!(drawn.try_iter().collect::<String>().contains("measuring"));
    }
}

mod failover {
    use bench::figure::BenchFigure;
    use bench::served::connection::ProbeOutcome;
    use bench::served::failover::{FailoverObservations, figures};
    use cluster::slots::ShardId;
    use tokio::time::Instant;

    fn value(figures: &[BenchFigure], metric: &str, case: &str) -> Option<f64> {
        figures.iter().find(|it| it.metric == metric && it.case == case).map(|it| it.value)
    }

    #[test]
    fn errors_and_refusals_are_figures_of_their_own_and_are_said_if_there_are_none() {
        let calm = figures(&[], &[FailoverObservations::new(ShardId(1), 1)]).unwrap();
        assert_eq!(value(&calm, "errors", ""), Some(0.0));
        assert_eq!(value(&calm, "refused", ""), Some(0.0));

        let mut seen =
            [FailoverObservations::new(ShardId(1), 1), FailoverObservations::new(ShardId(1), 2)];
        for it in &mut seen {
            assert_eq!(
                it.hear(ProbeOutcome::Again("timeout".to_owned())),
                Err("timeout".to_owned())
            );
        }
        assert!(seen[0].hear(ProbeOutcome::Again("shard_moved".to_owned())).is_err());
        assert!(seen[1].hear(ProbeOutcome::Refused("forbidden".to_owned())).is_err());
        let outcome = figures(&[], &seen).unwrap();
        let cases = [
            ("errors", "", 3.0),
            ("errors", "shard_moved", 1.0),
            ("errors", "timeout", 2.0),
            ("refused", "", 1.0),
            ("refused", "forbidden", 1.0),
        ];
        for (metric, case, expected) in cases {
            assert_eq!(value(&outcome, metric, case), Some(expected), "{metric} {case}");
        }
    }

    #[test]
    fn a_write_that_counts_less_is_lost_and_one_that_counts_more_is_a_duplicate() {
        let mut seen = FailoverObservations::new(ShardId(1), 7);
        for (counted, lost, duplicates) in [(1, 0, 0), (1, 1, 0), (5, 1, 2)] {
            let write = seen.next();
            assert_eq!(write.key, format!("7-{}", seen.acknowledged.len() + 1));
            assert_eq!(seen.hear(ProbeOutcome::Done(counted)), Ok(counted));
            seen.check(counted);
            seen.acknowledged.push((Instant::now(), Instant::now()));
            assert_eq!((seen.lost, seen.duplicates), (lost, duplicates));
        }
    }
}

mod retry {
    use std::future::ready;

    use bench::served::connection::{ProbeOutcome, retry_while_transient};
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn an_overloaded_node_is_asked_once_a_second_for_a_minute() {
        let overloaded = ProbeOutcome::Again("overloaded".to_owned());
        let forbidden = ProbeOutcome::Refused("forbidden".to_owned());
        for (retries, last) in
            [(20, ProbeOutcome::Done(1)), (0, forbidden), (60, overloaded.clone())]
        {
            let (began, mut attempts) = (Instant::now(), 0);
            let outcome = retry_while_transient(|| {
                attempts += 1;
                ready(if attempts > retries { last.clone() } else { overloaded.clone() })
            })
            .await;
            assert_eq!(
                (outcome, attempts, began.elapsed().as_secs()),
                (last, retries + 1, retries)
            );
        }
    }
}

mod latency {
    use std::time::Duration;

    use bench::served::load::Latencies;

    #[test]
    fn shares_are_rounded_up() {
        let mut latencies = Latencies::default();
        (1..=200).for_each(|it| latencies.push(Duration::from_millis(it)));
        let sorted = latencies.sorted();
        let shares = [500, 990, 999, 1_000].map(|it| sorted.ms(it));
        assert!(
            shares.iter().zip([100.0, 198.0, 200.0, 200.0]).all(|(is, it)| (is - it).abs() < 1e-6)
        );
        assert!(Latencies::default().sorted().ms(990).abs() < 1e-6);
    }
}

mod limits {
    use bench::served::limits::KeyDistribution;

    #[test]
    fn clients_are_spread_as_named() {
        let count = |spread: KeyDistribution| {
            let mut counts = [0; 3];
            (0..512).for_each(|client| counts[spread.node(client, 3)] += 1);
            counts
        };
        assert_eq!(count(KeyDistribution::Even), [171, 171, 170]);
        assert_eq!(count(KeyDistribution::Skewed), [256, 128, 128]);
    }
}

mod pace {
    use std::sync::Arc;
    use std::time::Duration;

    use bench::served::load::SendSchedule;
    use tokio::task::JoinSet;
    use tokio::time::{Instant, sleep};

    const MILLI: Duration = Duration::from_millis(1);

    #[tokio::test(start_paused = true)]
    async fn what_was_due_is_sent_late_rather_than_never() {
        let pace = SendSchedule::new(Some(10), Duration::ZERO, 1_000 * MILLI);
        let begin = pace.measured().start;
        sleep(5_000 * MILLI).await;
        for number in 0..10 {
            let due = pace.due().await;
            assert_eq!(due, Some(begin + 100 * MILLI * number));
            assert!(pace.counts(begin + 100 * MILLI * number, Instant::now()));
        }
        assert_eq!(pace.due().await, None);
        assert_eq!(pace.missed().count(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn what_nobody_was_free_to_send_is_missed() {
        let pace = Arc::new(SendSchedule::new(Some(10), 500 * MILLI, 1_000 * MILLI));
        let begin = pace.measured().start - 500 * MILLI;
        let sends = Arc::clone(&pace);
        let mut clients = JoinSet::new();
        clients.spawn(async move {
            let mut sent = 0;
            while sends.due().await.is_some() {
                sent += 1;
                sleep(7_000 * MILLI).await;
            }
            sent
        });
        // At 0, 7, 14, 21 and 28 seconds.
        assert_eq!(pace.join(clients).await, [5]);
        let missed: Vec<_> = pace.missed().map(|it| it - begin).collect();
        assert_eq!(missed, (5..15).map(|it| 100 * MILLI * it).collect::<Vec<_>>());
    }

    #[tokio::test(start_paused = true)]
    async fn commands_due_after_the_stop_are_not_sent() {
        let pace = SendSchedule::new(Some(10), Duration::ZERO, 60_000 * MILLI);
        sleep(250 * MILLI).await;
        pace.stop();
        let mut sent = 0;
        while pace.due().await.is_some() {
            sent += 1;
        }
        assert_eq!((sent, pace.measured().start.elapsed()), (3, 250 * MILLI));
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_rate_clients_send_in_a_closed_loop() {
        let pace = SendSchedule::new(None, 500 * MILLI, 1_000 * MILLI);
        let (mut sent, mut counted) = (0, 0);
        while let Some(due) = pace.due().await {
            sleep(400 * MILLI).await;
            sent += 1;
            counted += u32::from(pace.counts(due, Instant::now()));
        }
        // They end after 0.4, 0.8, 1.2 and 1.6 seconds; it is measured from 0.5 to 1.5.
        assert_eq!((sent, counted), (4, 2));
        assert_eq!(pace.missed().count(), 0);
    }
}

mod phases {
    use std::time::Duration;

    use bench::served::phases::{WriteSample, pause};
    use cluster::slots::ShardId;
    use tokio::time::Instant;

    #[test]
    fn a_pause_counts_in_full_if_it_overlaps_the_phase() {
        let begin = Instant::now();
        let at = |millis| begin + Duration::from_millis(millis);
        // The phase lasts from 100 to 200 ms.
        let cases: [(&[u64], u64); 5] = [
            (&[0, 90, 110, 150, 190, 210, 900], 40),
            (&[20, 110, 150, 190, 210], 90),
            (&[90, 130, 170, 400], 230),
            (&[90, 110], 90),
            (&[], 100),
        ];
        for (ends, expected) in cases {
            let sample = |ms: &u64| WriteSample {
                shard: ShardId(1),
                due: begin,
                ended: at(*ms),
                error: None,
            };
            let samples: Vec<_> = ends.iter().map(sample).collect();
            let pause = pause(&samples, ShardId(1), &(at(100)..at(200)));
            assert_eq!(pause, Duration::from_millis(expected), "{ends:?}");
        }
    }
}

mod http1 {
    use bench::served::http1::{Http1Client, request_head};
    use tokio::io::{AsyncWriteExt, duplex, join, sink};

    #[test]
    fn empty_headers_are_left_out() {
        let head = request_head("GET", "/a", &[("host", "b"), ("authorization", "")]);
        assert_eq!(head, "GET /a HTTP/1.1\r\nhost: b\r\n\r\n");
    }

    #[tokio::test]
    async fn responses_are_read_from_single_bytes() {
        let responses = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nab\
            HTTP/1.1 204 No Content\r\n\r\n\
            HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n0\r\n\r\n\
            HTTP/1.1 503 Busy\r\nconnection: close\r\ncontent-length: 0\r\n\r\n\
            HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\na";
        let (mut server, stream) = duplex(1);
        let serve = async move { server.write_all(responses.as_bytes()).await.unwrap() };
        let read = async {
            let mut client = Http1Client::new(join(stream, sink()));
            for expected in
                [(200, "ab", true), (204, "", true), (200, "abc", true), (503, "", false)]
            {
                let response = client.exchange("", &[]).await.unwrap();
                let body = str::from_utf8(&response.body).unwrap();
                assert_eq!((response.status.as_u16(), body, response.is_reusable), expected);
            }
            client.exchange("", &[]).await.expect_err("the body is cut off");
        };
        tokio::join!(serve, read);
    }
}

mod program {
    use std::path::Path;

    use bench::served::program::locate;

    #[test]
    fn a_program_is_found_in_the_path_or_named_as_missing() {
        let shell = locate(Path::new("sh")).unwrap();
        assert!(shell.is_absolute());
        assert_eq!(locate(&shell).unwrap(), shell);
        for missing in ["no-such-program", "./sh"] {
            assert!(locate(Path::new(missing)).unwrap_err().to_string().starts_with(missing));
        }
    }
}
