//! Unit tests of the service `posts`.

mod attach {
    use base::accounts::api::UserId;
    use entity::{Id, Time};
    use files::media::api::{FileId, FileState, FileView};
    use files::videos::api::{Rate, VideoId, VideoSource, VideoState, VideoView};
    use social::polls::api::PollId;
    use social::posts::api::{NewAttachment, PublishError, check, video};

    #[test]
    fn attachments_are_counted() {
        let files = |count| NewAttachment::Files(vec![FileId(Id(1)); count]);
        let poll = || NewAttachment::Poll(PollId(Id(1)));
        let pictures = |count| Err(PublishError::PictureCount { count });
        let cases = [
            (vec![], Ok(())),
            (vec![files(4), poll()], Ok(())),
            (vec![files(0)], pictures(0)),
            (vec![files(5)], pictures(5)),
            (vec![files(1), files(1)], pictures(2)),
            (vec![poll(), poll(), poll(), poll()], Ok(())),
            (
                vec![poll(), poll(), poll(), poll(), files(1)],
                Err(PublishError::AttachmentCount { count: 5 }),
            ),
        ];
        for (wanted, expected) in cases {
            assert_eq!(check(&wanted), expected, "{wanted:?}");
        }
    }
    #[test]
    fn videos_are_attached_once_their_size_is_known() {
        let source = VideoSource {
            duration_ms: 7_000,
            width: 640,
            height: 360,
            rate: Rate { frames: 25, seconds: 1 },
            is_hdr: false,
            sounds: Vec::new(),
            captions: Vec::new(),
        };
        let view = |state, is_playable, source| VideoView {
            video: VideoId(FileId(Id(1))),
            owner: UserId(Id(2)),
            state,
            is_playable,
            reason: None,
            tasks_done: 0,
            tasks: 1,
            source,
            renditions: Vec::new(),
            previews: None,
            views: 0,
            created_at: Time::default(),
        };
        let file = FileView {
            file: FileId(Id(1)),
            owner: UserId(Id(2)),
            name: "a".to_owned(),
            content_type: "video/mp4".to_owned(),
            bytes: 7,
            state: FileState::Ready,
            reason: None,
            picture: None,
            is_video: true,
            description: None,
            created_at: Time::default(),
        };
        let cases = [
            (None, None),
            (Some(view(VideoState::Waiting, false, None)), None),
            (Some(view(VideoState::Processing, false, Some(source.clone()))), Some(7_000)),
            (Some(view(VideoState::Failed, true, Some(source.clone()))), Some(7_000)),
            (Some(view(VideoState::Failed, false, Some(source))), None),
        ];
        for (found, expected) in cases {
            let attached = video(file.clone(), found.clone()).ok();
            assert_eq!(attached.and_then(|it| it.duration_ms), expected, "{found:?}");
        }
    }
}

mod post {
    use social::posts::api::{BODY_CHARS_MAX, PublishError, PublishPost};

    #[test]
    fn texts_are_checked() {
        let size = |chars| Err(PublishError::BodySize { chars });
        let cases = [
            (String::new(), size(0)),
            ("a".into(), Ok(())),
            (" \u{3000}\n".into(), Err(PublishError::BodyBlank)),
            ("\u{200B}\u{3164}".into(), Err(PublishError::BodyBlank)),
            ("한글".into(), Ok(())),
            ("a".repeat(BODY_CHARS_MAX), Ok(())),
            ("語".repeat(BODY_CHARS_MAX), Ok(())),
            ("😀".repeat(BODY_CHARS_MAX), Ok(())),
            ("a".repeat(BODY_CHARS_MAX + 1), size(4_097)),
            (" ".repeat(BODY_CHARS_MAX + 1), size(4_097)),
        ];
        let publish = |body: &str, warning: Option<String>| PublishPost {
            warning,
            ..PublishPost::of(body.to_owned())
        };
        for (body, expected) in cases {
            assert_eq!(publish(&body, None).check(), expected, "{body:?}");
        }
        for (chars, is_taken) in [(0, false), (1, true), (200, true), (201, false)] {
            let checked = publish("a", Some("語".repeat(chars))).check();
            assert_eq!(checked.is_ok(), is_taken, "{chars}");
        }
    }
}
