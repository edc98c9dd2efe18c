//! Unit tests of the service `media`.

mod custom_size {
    use files::media::api::{CustomSize, NoCustomSize, Picture, PictureSize};

    fn picture(width: u32, height: u32) -> Picture {
        let blurhash = String::new();
        Picture { width, height, blurhash, is_animated: false, is_opaque: true }
    }

    #[test]
    fn a_picture_is_made_of_the_next_larger_size() {
        use PictureSize::{Avatar, Medium, Original, Small};
        let cases = [
            ("300-whole", (2_000, 1_000), Small, None),
            ("401-whole", (2_000, 1_000), Medium, None),
            ("800-whole", (2_000, 1_000), Medium, Some(Medium)),
            ("1601-whole", (2_000, 1_000), Original, None),
            ("2000-whole", (2_000, 1_000), Original, Some(Original)),
            ("2560-whole", (2_000, 1_000), Original, Some(Original)),
            ("700-whole", (600, 1_000), Medium, Some(Medium)),
            ("300-square", (2_000, 1_000), Medium, None),
            ("300-square", (1_000, 2_000), Small, None),
            ("900-square", (2_000, 1_000), Original, None),
            ("160-square", (2_000, 1_000), Small, Some(Avatar)),
        ];
        for (size, (width, height), source, named) in cases {
            let (custom, picture) = (size.parse::<CustomSize>().unwrap(), picture(width, height));
            assert_eq!(custom.source(&picture), source, "{size} of {width} x {height}");
            assert_eq!(custom.named(&picture), named, "{size} of {width} x {height}");
        }
        let moving = Picture { is_animated: true, ..picture(2_000, 1_000) };
        assert_eq!("300-whole".parse::<CustomSize>().unwrap().named(&moving), Some(Small));
        assert_eq!("300-square".parse::<CustomSize>().unwrap().named(&moving), None);
    }

    #[test]
    fn sizes_are_read_as_they_are_written() {
        for text in ["16-whole", "640-whole", "2560-square"] {
            assert_eq!(text.parse::<CustomSize>().map(|it| it.to_string()), Ok(text.to_owned()));
        }
        for text in ["", "640", "640-", "640-round", "15-whole", "2561-whole", "-1-whole"] {
            assert_eq!(text.parse::<CustomSize>(), Err(NoCustomSize), "{text:?}");
        }
    }
}

mod library {
    use files::media::library::media_type;

    const BYTES: &str = "application/octet-stream";

    #[test]
    fn media_types_are_read_without_parameters() {
        let cases = [
            ("text/plain; charset=utf-8", "text/plain"),
            ("Image/SVG+xml", "image/svg+xml"),
            ("", BYTES),
            ("text", BYTES),
            ("text/", BYTES),
            ("text/plain\r\nset-cookie: a", BYTES),
            ("text/a/b", BYTES),
        ];
        for (said, expected) in cases {
            assert_eq!(media_type(said), expected, "{said:?}");
        }
        assert_eq!(media_type(&format!("text/{}", "a".repeat(100))), BYTES);
    }
}

mod size {
    use files::media::api::{FileId, FileObject, Picture, PictureSize, is_picture_key};

    fn picture(width: u32) -> Picture {
        let blurhash = String::new();
        Picture { width, height: 100, blurhash, is_animated: false, is_opaque: true }
    }

    #[test]
    fn small_pictures_have_fewer_objects() {
        use FileObject::{Jpeg, Webp};
        use PictureSize::{Avatar, Large, Medium, Original, Small};
        let cases = [
            (300, Original, Webp(Small)),
            (300, Medium, Webp(Small)),
            (801, Medium, Webp(Medium)),
            (801, Original, Webp(Large)),
            (1_601, Large, Webp(Large)),
            (1_601, Original, Jpeg(Original)),
            (1_601, Avatar, Webp(Avatar)),
        ];
        for (width, size, stored) in cases {
            assert_eq!(
                FileObject::of_picture(&picture(width), size, true),
                stored,
                "{width} {size}"
            );
        }
        let counts = [(300, 4), (800, 6), (1_600, 8), (4_000, 9)];
        for (width, count) in counts {
            assert_eq!(FileObject::of_all(&picture(width)).len(), count, "{width}");
        }
        let moving = Picture { is_animated: true, ..picture(2_000) };
        assert_eq!(FileObject::of_picture(&moving, Original, false), Webp(Original));
    }

    #[test]
    fn every_object_has_a_key_of_its_own() {
        let keys: std::collections::BTreeSet<String> =
            FileObject::all().map(|it| it.key(FileId::MAX)).collect();
        assert_eq!(keys.len(), 11);
        assert!(keys.iter().all(|it| it.len() <= 50));
        assert_eq!(keys.iter().filter(|it| is_picture_key(it)).count(), 10, "all but the upload");
    }
}

mod viewer_key {
    use base::accounts::api::UserId;
    use entity::{Id, Time};
    use files::media::api::ViewerKey;

    #[test]
    fn keys_are_valid_for_one_viewer_and_subject_until_they_expire() {
        let (ann, ben) = (UserId(Id(1)), UserId(Id(2)));
        let signed = format!("viewer {ann} 10 /a");
        let cases = [
            (format!("10-{ann}-ok"), "/a", 9, true),
            (format!("10-{ann}-ok"), "/a", 10, false),
            (format!("10-{ann}-ok"), "/b", 9, false),
            (format!("11-{ann}-ok"), "/a", 9, false),
            (format!("10-{ben}-ok"), "/a", 9, false),
            (format!("10-{ann}-"), "/a", 9, false),
            ("10-ok".to_owned(), "/a", 9, false),
        ];
        for (text, subject, seconds, expected) in cases {
            let is_signed = |text: &str, signature: &str| text == signed && signature == "ok";
            let key = ViewerKey::verify(&text, subject, Time(seconds * 1_000_000), is_signed);
            assert_eq!(key.map(|it| it.to_string()), expected.then_some(text.clone()), "{text}");
        }
    }
}
