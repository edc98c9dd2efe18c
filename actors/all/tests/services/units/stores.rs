//! Unit tests of the service `stores`.

mod blob {
    use resp::request::{ARGUMENT_BYTES_MAX, CALL_BYTES_MAX, RespCall};
    use stores::stores::api::{Binary, CHUNK_BYTES_MAX, ChunkedBytes, INLINE_BYTES_MAX};
    use stores::stores::blob::ALL_ALIGNED_BYTES_MAX;

    #[test]
    fn calls_come_back_from_their_chunks() {
        let (long, short) = (vec![7; 2 * CHUNK_BYTES_MAX + 1], b"word".to_vec());
        let many = vec![short.clone(); 20_000];
        let cases = [(vec![short.clone()], 0), (vec![short, long.clone()], 3), (many, 3)];
        for (words, expected) in cases {
            let (calls, mut chunks) = (RespCall::of(&words).into_bytes(), Vec::new());
            let blob = ChunkedBytes::of_calls(&calls, &mut |bytes| {
                chunks.push(bytes.to_vec());
                Some(chunks.len() as u64 - 1)
            });
            assert_eq!((blob.bytes(), blob.chunks.len()), (calls.len(), expected));
            let mut whole = Vec::new();
            blob.assemble(&mut whole, |id| chunks.get(usize::try_from(id).ok()?).cloned()).unwrap();
            assert!(whole == calls && (words.last() != Some(&long) || chunks.concat() == long));
        }
    }

    #[test]
    fn the_longest_calls_fit_into_a_command() {
        for word_bytes in [1_000, INLINE_BYTES_MAX + 1, CHUNK_BYTES_MAX + 1, ARGUMENT_BYTES_MAX] {
            let call = RespCall::of(&[vec![0; 100], vec![0; word_bytes]]).into_bytes();
            let calls = call.repeat(CALL_BYTES_MAX / call.len());
            let blob = ChunkedBytes::of_calls(&calls, &mut |_| Some(0));
            assert!(blob.bytes() == calls.len() && blob.size() < CHUNK_BYTES_MAX, "{word_bytes}");
        }
    }

    #[test]
    fn all_long_words_of_a_call_of_release_3_begin_a_chunk() {
        let call = RespCall::of(&[vec![0; 100], vec![0; INLINE_BYTES_MAX + 1]]).into_bytes();
        let count = ALL_ALIGNED_BYTES_MAX / call.len();
        let blob = ChunkedBytes::of_calls(&call.repeat(count), &mut |_| Some(0));
        let words = blob.chunks.iter().filter(|it| it.bytes as usize == INLINE_BYTES_MAX + 1);
        assert_eq!(words.count(), count);
        assert!(blob.size() < CHUNK_BYTES_MAX);
    }

    #[test]
    fn any_bytes_come_back_from_their_text() {
        let bytes = Binary((0..=255).collect());
        assert_eq!(bytes.to_string().parse(), Ok(bytes));
    }
}

mod glob {
    use stores::stores::commands::glob::matches;

    #[test]
    fn patterns_match_as_in_redis() {
        let cases = [
            ("", "", true),
            ("*", "", true),
            ("a*c*e", "abcdce", true),
            ("a*c", "abcd", false),
            ("h?llo", "hllo", false),
            ("h[ae]llo", "hello", true),
            ("h[^e]llo", "hello", false),
            ("[z-a]", "m", true),
            ("[\\]]", "]", true),
            ("\\*", "a", false),
            ("a\\", "a\\", true),
        ];
        for (pattern, text, expected) in cases {
            assert_eq!(matches(pattern.as_bytes(), text.as_bytes(), 100).0, expected, "{pattern}");
        }
    }

    #[test]
    fn many_stars_take_few_steps() {
        let (pattern, text) = ("a*".repeat(100) + "b", "a".repeat(1_000));
        let (is_match, steps) = matches(pattern.as_bytes(), text.as_bytes(), u64::MAX);
        assert!(!is_match && steps < 5_000, "{steps}");
    }
}

mod sort {
    use stores::stores::commands::sort::stays_in_slot;

    #[test]
    fn patterns_stay_in_a_slot_by_their_tag() {
        let cases =
            [("#", true), ("w{a}*->f", true), ("{b}*", false), ("*{a}", false), ("{}{a}*", false)];
        for (pattern, expected) in cases {
            assert_eq!(stays_in_slot(pattern.as_bytes(), b"{a}list"), expected, "{pattern}");
        }
    }
}

mod table {
    use stores::stores::commands::dispatch::RedisCommandSpec;
    use stores::stores::commands::table::{COMMANDS, find, index_of};

    #[test]
    fn commands_are_in_order() {
        assert!(COMMANDS.is_sorted_by(|one, other| one.name < other.name));
        for (index, command) in COMMANDS.iter().enumerate() {
            assert_eq!(find(command.name.to_uppercase().as_bytes()).map(index_of), Some(index));
            assert!(find(format!("{}\0", command.name).as_bytes()).is_none());
        }
    }

    #[test]
    fn keys_are_found() {
        let cases = [
            ("PING a", ""),
            ("MSET a 1 b 2", "a b"),
            ("BLPOP a b 0", "a b"),
            ("EVAL s 1 a b", "a"),
            ("ZUNIONSTORE c 2 a b WEIGHTS 1 2", "a b c"),
            ("XREADGROUP GROUP streams c STREAMS a b > >", "a b"),
            ("XINFO HELP", ""),
            ("SORT a ALPHA STORE b", "a b"),
        ];
        for (call, expected) in cases {
            let words: Vec<_> = call.split(' ').map(str::as_bytes).collect();
            let keys = RedisCommandSpec::of(&words).unwrap().keys_of(&words);
            assert_eq!(keys.join(&b' '), expected.as_bytes(), "{call}");
        }
    }
}

mod counts {
    use stores::stores::partition::ordered::{TreeBranch, decode, encode};

    #[test]
    fn nodes_keep_their_layout() {
        let branches = [
            TreeBranch { from: Vec::new(), count: 127, child: None },
            TreeBranch { from: b"ab".to_vec(), count: 300, child: Some(128) },
        ];
        let bytes = b"\x7F\0\0\xAC\x02\x80\x01\x02ab";
        assert_eq!(encode(&branches), bytes);
        assert_eq!(decode(bytes), branches);
    }
}

mod slot {
    use entity::Id;
    use stores::stores::api::{StorePartitionId, slot_of};

    #[test]
    fn slots_are_those_of_redis_cluster() {
        let cases = [("123456789", 0x31C3), ("foo", 12_182), ("a{foo}b{c}", 12_182), ("", 0)];
        for (key, expected) in cases {
            assert_eq!(slot_of(key.as_bytes()), expected, "{key}");
        }
        assert_ne!(slot_of(b"{}foo"), slot_of(b"{}bar"));
    }

    #[test]
    fn a_key_is_in_the_partition_that_has_its_slot() {
        let first = StorePartitionId { is_volatile: true, store: Id(1), number: 0, count: 7 };
        for key in (0..5_000_u32).map(u32::to_be_bytes) {
            assert!(first.of_key(&key).slots().contains(&slot_of(&key).into()));
        }
        assert_eq!(first.to_string().parse(), Ok(first));
    }
}
