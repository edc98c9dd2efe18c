//! Unit tests of the service `objects`.

mod access_key {
    use base::accounts::api::UserId;
    use entity::Id;
    use files::objects::api::{AccessKeyId, NoAccessKeyId};

    #[test]
    fn ids_come_back_from_their_text() {
        let id = AccessKeyId { owner: UserId(Id(77)), number: 12 };
        assert_eq!(id.to_string().parse(), Ok(id));
        for text in ["", "k1", "0000000000000g000000000001", "0000000000000g000000000001k01"] {
            assert_eq!(text.parse::<AccessKeyId>(), Err(NoAccessKeyId), "{text}");
        }
        let cut = "0000000000000g00000000000é1k1";
        assert_eq!(cut.parse::<AccessKeyId>(), Err(NoAccessKeyId));
    }
}

mod buckets {
    use files::objects::buckets::is_name;

    #[test]
    fn names_follow_the_rules_of_s3() {
        let cases = [
            ("abc", true),
            ("my-photos.2026", true),
            ("ab", false),
            ("-ab", false),
            ("ab.", false),
            ("a..b", false),
            ("Abc", false),
            ("a_b", false),
            (".media", false),
            ("fotos-ä", false),
        ];
        for (name, expected) in cases {
            assert_eq!(is_name(name), expected, "{name}");
        }
        assert!(is_name(&"a".repeat(63)) && !is_name(&"a".repeat(64)));
    }
}

mod listing {
    use files::objects::api::ListObjects;
    use files::objects::versions::{above, folder};

    #[test]
    fn texts_above_a_folder_are_found() {
        let cases =
            [("a/", Some("a0")), ("\u{10FFFF}", None), ("b\u{10FFFF}", Some("c")), ("", None)];
        for (folder, expected) in cases {
            assert_eq!(above(folder).as_deref(), expected, "{folder}");
        }
    }

    #[test]
    fn folders_end_with_the_delimiter() {
        let list = |prefix: &str, delimiter: &str| ListObjects {
            bucket: "b".into(),
            prefix: prefix.into(),
            delimiter: Some(delimiter.into()),
            after: None,
            limit: 10,
        };
        let cases = [
            ("a/b/c", "", "/", Some("a/")),
            ("a/b/c", "a/", "/", Some("a/b/")),
            ("a/b/c", "a/b/", "/", None),
            ("photo-1-x", "photo", "-", Some("photo-")),
            ("a/b", "", "", None),
        ];
        for (key, prefix, delimiter, expected) in cases {
            assert_eq!(
                folder(key, &list(prefix, delimiter)),
                expected,
                "{key} {prefix} {delimiter}"
            );
        }
    }
}
