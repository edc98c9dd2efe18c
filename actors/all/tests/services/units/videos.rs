//! Unit tests of the service `videos`.

mod coordinates {
    use files::videos::plan::{has_coordinates, without_coordinates};

    #[test]
    fn coordinates_are_told_from_other_numbers() {
        let cases = [
            ("F/2.8, SS 320, GPS (2.2945, 48.8584, 19), D 24.26m", true),
            ("[latitude: 48.858] [longtitude: -2.294]", true),
            ("+48.8584+002.2945/", true),
            ("$GPRMC,123519,A,4851.504,N,00217.670,E", true),
            ("N48.8584\nE2.2945 63 km/h", true),
            ("48°51'30\"N 2° 17'40\"E", true),
            ("48,858300 2,294500", true),
            ("Later 1,000 or 2,000", false),
            ("Pi is 3.14159.", false),
            ("From 1.000 to 2.000 euros", false),
            ("The GPS says 5.5 or 6.5 miles, at 20° or 25°C.", false),
            ("", false),
        ];
        for (text, expected) in cases {
            assert_eq!(has_coordinates(text), expected, "{text}");
        }
    }

    #[test]
    fn other_cues_stay() {
        let cue = |text: &str| format!("00:00:01.000 --> 00:00:02.000\n{text}\n\n");
        let captions = ["WEBVTT\n\n".to_owned(), cue("48.8584, 2.2945"), cue("See you later")];
        assert_eq!(without_coordinates(&captions.concat()), [&*captions[0], &captions[2]].concat());
    }
}

mod plan {
    use files::videos::api::{EncodingPlan, Rate, VideoSource, frames_of_chunk};
    use files::videos::plan::{CHUNKS_MAX, renditions};

    #[test]
    fn no_rendition_is_larger_than_the_file() {
        let cases = [
            (1_280, 720, vec![(640, 360), (852, 480), (1_280, 720)]),
            (720, 1_280, vec![(360, 640), (480, 852), (720, 1_280)]),
            (3_840, 2_160, vec![(640, 360), (852, 480), (1_280, 720), (1_920, 1_080)]),
            (853, 481, vec![(638, 360), (850, 480)]),
            (321, 181, vec![(320, 180)]),
            (1, 1, vec![(2, 2)]),
        ];
        for (width, height, expected) in cases {
            let sizes: Vec<_> =
                renditions(width, height).iter().map(|it| (it.width, it.height)).collect();
            assert_eq!(sizes, expected, "{width} x {height}");
        }
    }

    #[test]
    fn chunks_cover_every_frame_once() {
        let rates = [(30, 1), (30_000, 1_001), (25, 1), (1, 1), (60, 1)];
        for (frames, seconds) in rates {
            for duration_ms in [1, 4_000, 60_000, 14_400_000] {
                let source = VideoSource {
                    duration_ms,
                    width: 640,
                    height: 360,
                    rate: Rate { frames, seconds },
                    is_hdr: false,
                    sounds: Vec::new(),
                    captions: Vec::new(),
                };
                let plan = EncodingPlan::of(source);
                assert!(plan.chunks <= CHUNKS_MAX);
                let mut next = 0;
                for chunk in 0..plan.chunks {
                    let (from, to) = frames_of_chunk(&plan, chunk);
                    assert_eq!(from, next);
                    assert_eq!(to.is_none(), chunk + 1 == plan.chunks);
                    next = to.unwrap_or(from);
                }
                assert!(next * 1_000 * u64::from(seconds) < duration_ms * u64::from(frames));
            }
        }
    }
}

mod task {
    use entity::Key;
    use files::videos::api::TaskId;

    #[test]
    fn keys_of_tasks_come_back_in_the_order_in_which_tasks_begin() {
        let tasks = [
            TaskId::Probe,
            TaskId::Pictures,
            TaskId::Sound(0),
            TaskId::Sound(7),
            TaskId::Encode(0, 0),
            TaskId::Encode(0, 300),
            TaskId::Captions(0),
            TaskId::Encode(1, 0),
            TaskId::Encode(3, 199),
        ];
        assert!(tasks.is_sorted_by_key(Key::to_bytes));
        assert!(tasks.is_sorted());
        for task in tasks {
            assert_eq!(TaskId::from_bytes(&task.to_bytes()), Some(task));
        }
        for place in [1_u32, 0x0300_0000 | 1 << 16, 0x0500_0001, 0x0600_0000] {
            assert_eq!(TaskId::from_bytes(&place.to_bytes()), None, "{place:x}");
        }
    }
}

mod watch_video {
    use std::time::Duration;

    use base::accounts::api::UserId;
    use entity::operation::StepResponse;
    use entity::registry::EncodedOutcome;
    use entity::{Caller, Data, Id, Release, Time};
    use files::media::api::{FileAudience, FileId};
    use files::videos::api::{VideoId, VideoState, VideoView, WatchPosition, WatchedVideo};

    use crate::units::lone::run_scripted;

    const VIDEO: VideoId = VideoId(FileId(Id(7)));

    fn view(is_playable: bool) -> VideoView {
        let (reason, source, renditions, previews) = Default::default();
        VideoView {
            video: VIDEO,
            owner: UserId(Id(1)),
            state: VideoState::Processing,
            is_playable,
            reason,
            tasks_done: 1,
            tasks: 2,
            source,
            renditions,
            previews,
            views: 0,
            created_at: Time::default(),
        }
    }

    #[test]
    fn the_address_comes_with_what_can_be_watched() {
        let answer = |it: &dyn Fn() -> bytes::Bytes| {
            StepResponse::Answers(vec![EncodedOutcome::Reply(it())])
        };
        let position = WatchPosition { position_ms: 9 };
        let hour = Time::default() + Duration::from_hours(1);
        for (is_playable, expected) in [(false, None), (true, Some("/video/VIDEO/90000-abc/"))] {
            let done = [
                answer(&|| position.encoded(Release::NEWEST)),
                StepResponse::Request(Id::random(hour, 0)),
                StepResponse::Signature("abc".to_owned()),
            ];
            let ran = run_scripted(&Caller::Account(Id(2)), done, async |cx| {
                WatchedVideo::for_caller(view(is_playable), FileAudience::Public, &cx).await
            });
            let watched = ran.unwrap().unwrap();
            let expected = expected.map(|it| it.replace("VIDEO", &VIDEO.to_string()));
            assert_eq!((watched.address, watched.position_ms), (expected, 9));
        }
    }
}
