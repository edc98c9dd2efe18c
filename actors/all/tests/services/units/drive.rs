//! Unit tests of the service `drive`.

mod content {
    use drive::drive::api::{BlockHash, block_length, content_of};

    #[test]
    fn cut_points_and_hashes_never_change() {
        let mut bytes = vec![0; 6 << 20];
        blake3::Hasher::new().finalize_xof().fill(&mut bytes);
        let (mut rest, mut lengths, mut blocks) = (&bytes[..], Vec::new(), Vec::new());
        while !rest.is_empty() {
            let (block, behind) = rest.split_at(block_length(rest));
            lengths.push(block.len());
            blocks.push(BlockHash::of(block));
            rest = behind;
        }
        let found = format!("{lengths:?} {}", content_of(&blocks).0);
        assert_eq!(
            found,
            "[1660009, 795372, 1161044, 1398683, 1276348] e428b9dad28e53c31fadfacb2f04d5763f1670c4b391449c09aeebfef7029fe6"
        );
    }

    #[test]
    fn a_new_block_of_100_gib_changes_few_lists() {
        let mut blocks: Vec<_> =
            (0..82_000_u32).map(|it| BlockHash::of(&it.to_be_bytes())).collect();
        let before = content_of(&blocks).1;
        blocks.insert(40_000, BlockHash::of(b"new"));
        let changed = content_of(&blocks).1.into_iter().filter(|it| !before.contains(it)).count();
        assert!((3..=6).contains(&changed), "{changed} of {}", before.len());
        assert_eq!(content_of(&blocks[..1]), (blocks[0], Vec::new()));
    }
}

mod path {
    use drive::drive::api::{DEPTH_MAX, DrivePath, NoDrivePath, fold};
    use entity::Time;

    fn path(text: &str) -> DrivePath {
        text.parse().expect("a path")
    }

    #[test]
    fn paths_are_checked() {
        use NoDrivePath::{Name, Relative, Size};
        let (long, deep) = (format!("/{}", "한".repeat(256)), "/a".repeat(DEPTH_MAX + 1));
        let cases = [
            ("/", Ok("/")),
            ("/a/B/", Ok("/a/B")),
            ("/con/a:b\\c. ", Ok("/con/a:b\\c. ")),
            (&long[..766], Ok(&long[..766])),
            ("", Err(Relative)),
            ("a", Err(Relative)),
            ("//", Err(Name)),
            ("/a/../b", Err(Name)),
            ("/a\0", Err(Name)),
            (&long, Err(Name)),
            (&deep, Err(Size)),
        ];
        for (text, expected) in cases {
            let found = text.parse::<DrivePath>().map(String::from);
            assert_eq!(found, expected.map(str::to_owned), "{text}");
        }
    }

    #[test]
    fn names_are_compared_without_case_and_form() {
        for (one, other) in
            [("É.TXT", "e\u{301}.txt"), ("한", "\u{1112}\u{1161}\u{11ab}"), ("ΟΔΟΣ", "οδος")]
        {
            assert_eq!(fold(one), fold(other));
        }
        assert_ne!(fold("é"), fold("e"));
        assert_eq!(path("/É/b/C").within(&path("/e\u{301}")), Some(path("/b/C")));
        assert_eq!(path("/ab").within(&path("/a")), None);
    }

    #[test]
    fn conflicted_copies_keep_their_extension() {
        let copy = |text: &str, number| path(text).conflicted(Time(0), number).unwrap().to_string();
        assert_eq!(copy("/a/b.txt", 1), "/a/b (conflicted copy 1970-01-01).txt");
        assert_eq!(copy("/.profile", 2), "/.profile (conflicted copy 1970-01-01 2)");
        assert!(copy(&format!("/{}.txt", "한".repeat(83)), 1_000).len() <= 256);
    }
}

mod revisions {
    use std::time::Duration;

    use drive::drive::api::REVISIONS_MAX;
    use drive::drive::revisions::expired;
    use entity::Time;

    #[test]
    fn revisions_are_thinned_by_age_and_number() {
        let hours = |it: &u64| Time(0) + Duration::from_hours(*it);
        let busy: Vec<u64> = [0].into_iter().chain([24; REVISIONS_MAX]).collect();
        let cases: [(&[u64], u64, &[usize]); 6] = [
            (&[0], 10_000, &[]),
            (&[0, 1, 2, 30], 7 * 24, &[]),
            (&[0, 1, 2, 30], 9 * 24, &[0, 1]),
            (&[2, 30], 32 * 24, &[0]),
            // The age counts from the replacement.
            (&[0, 5_000], 5_001, &[]),
            (&busy, 25, &[1]),
        ];
        for (stored, now, expected) in cases {
            let times: Vec<_> = stored.iter().map(hours).collect();
            assert_eq!(expired(&times, hours(&now)), expected, "{stored:?} at {now}");
        }
    }
}
