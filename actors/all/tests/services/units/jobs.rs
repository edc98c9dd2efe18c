//! Unit tests of the service `jobs`.

mod new_job {
    use base::jobs::api::{DeduplicationKey, EnqueueError, JobId, NewJob, QueueId};
    use entity::Id;

    #[test]
    fn limits_are_checked() {
        let job = |group: usize, key: usize, seconds| NewJob {
            group: Some("g".repeat(group)),
            unique: Some(DeduplicationKey { key: "k".repeat(key), seconds }),
            ..NewJob::new(JobId(Id(1)), &7_u32)
        };
        let cases = [
            (job(128, 128, 1), Ok(())),
            (job(0, 1, 1), Err(EnqueueError::Group { bytes: 0 })),
            (job(1, 129, 1), Err(EnqueueError::Unique { bytes: 129 })),
            (job(1, 1, 0), Err(EnqueueError::Window { seconds: 0 })),
            (
                NewJob::of_text(JobId(Id(1)), "a".repeat(50_001)),
                Err(EnqueueError::Payload { bytes: 50_001 }),
            ),
        ];
        for (job, expected) in cases {
            assert_eq!(job.check(), expected);
        }
    }

    #[test]
    fn jobs_that_know_of_each_other_share_a_partition() {
        let queue = QueueId::system("mail.send");
        let job = |id, group: Option<&str>, key: Option<&str>| {
            let unique = key.map(|key| DeduplicationKey { key: key.to_owned(), seconds: 1 });
            let group = group.map(str::to_owned);
            NewJob { group, unique, ..NewJob::new(JobId(Id(id)), &()) }.partition(&queue)
        };
        assert_eq!(job(1, Some("g"), Some("a")), job(2, Some("g"), Some("b")));
        assert_eq!(job(1, None, Some("a")), job(2, None, Some("a")));
        assert!((2..99).any(|id| job(1, None, None) != job(id, None, None)));
    }
}

mod pieces {
    use base::accounts::api::UserId;
    use base::jobs::api::{JobId, LongPayload, QueueId};
    use entity::Id;

    #[test]
    fn a_reference_counts_only_for_its_job_and_its_account() {
        let queue = |account, name| QueueId::of_account(UserId(Id(account)), name).unwrap();
        let long = LongPayload { partition: queue(1, "work").partition_of(&[]), count: 2 };
        let payload = long.reference(JobId(Id(7)));
        let cases = [
            (7, queue(1, "work"), true),
            (7, queue(1, "dead"), true),
            (8, queue(1, "work"), false),
            (7, queue(2, "work"), false),
            (7, QueueId::system("mail.send"), false),
        ];
        for (job, queue, expected) in cases {
            let read = LongPayload::read(&payload, JobId(Id(job)), &queue);
            assert_eq!(read, expected.then(|| long.clone()), "{job} {queue}");
        }
    }
}

mod queue {
    use base::jobs::api::{NAME_BYTES_MAX, NoQueue, PARTITIONS_SYSTEM, QueueId, QueuePartitionId};
    use entity::Key;

    const ANN: &str = "0000000000000g000000000001";

    #[test]
    fn names_are_checked() {
        let longest = "a".repeat(NAME_BYTES_MAX);
        let cases = [
            ("mail.send".to_owned(), true),
            ("mail".to_owned(), false),
            ("Mail.send".to_owned(), false),
            ("mail..send".to_owned(), false),
            (format!("a.{longest}"), false),
            (format!("{ANN}:a"), true),
            (format!("{ANN}:{longest}"), true),
            (format!("{ANN}:{longest}a"), false),
            (format!("{ANN}:a.fifo"), true),
            (format!("{ANN}:.fifo"), false),
            (format!("{ANN}:a.b"), false),
            (format!("{ANN}:"), false),
            ("ann:a".to_owned(), false),
        ];
        for (text, expected) in cases {
            let queue = text.parse::<QueueId>();
            assert_eq!(queue.is_ok(), expected, "{text}");
            assert!(queue.is_err() || queue.map(|it| it.to_string()) == Ok(text));
        }
    }

    #[test]
    fn partitions_have_one_text_and_one_key() {
        let own = format!("{ANN}:3:0");
        let cases =
            [("mail.send:7", true), ("mail.send:8", false), ("mail.send:07", false), (&own, true)];
        for (text, expected) in cases {
            let Ok(partition) = text.parse::<QueuePartitionId>() else {
                assert!(!expected, "{text}");
                continue;
            };
            assert!(expected && partition.to_string() == text, "{text}");
            assert_eq!(QueuePartitionId::from_bytes(&partition.to_bytes()), Some(partition));
        }
        assert_eq!(format!("{ANN}:3").parse::<QueuePartitionId>(), Err(NoQueue), "that is a queue");
    }

    #[test]
    fn jobs_are_spread() {
        let queue = QueueId::system("mail.send");
        let mut counts = [0; PARTITIONS_SYSTEM as usize];
        for key in 0..8_000_u32 {
            counts[usize::from(queue.partition_of(&key.to_bytes()).number())] += 1;
        }
        assert!(counts.iter().all(|it| (800..1_200).contains(it)), "{counts:?}");
    }
}

mod settings {
    use std::time::Duration;

    use base::jobs::api::{JobBackoff, QueueSettings, SettingsError};

    #[test]
    fn back_off_doubles_up_to_its_limit() {
        let backoff = JobBackoff { first_seconds: 2, max_seconds: 60 };
        for (failures, longest) in [(1, 2), (2, 4), (5, 32), (6, 60), (u32::MAX, 60)] {
            let all = longest * 1_000_000;
            assert_eq!(backoff.after(failures, all).as_secs(), longest, "{failures}");
            assert_eq!(backoff.after(failures, all + 1).as_secs(), 0, "{failures}");
        }
        assert_eq!(JobBackoff { first_seconds: 0, max_seconds: 0 }.after(3, 7), Duration::ZERO);
    }

    #[test]
    fn limits_of_zero_are_refused() {
        let usual = QueueSettings::default();
        assert_eq!(usual.check(), Ok(()));
        let none = QueueSettings { attempts_max: Some(0), ..usual.clone() };
        assert_eq!(none.check(), Err(SettingsError::Zero));
        let long = QueueSettings { lease_seconds: 43_201, ..usual };
        assert_eq!(long.check(), Err(SettingsError::Lease { seconds: 43_201 }));
    }
}
