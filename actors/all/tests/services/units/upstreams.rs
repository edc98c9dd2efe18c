//! Unit tests of the service `upstreams`.

mod old_layouts {
    use edge::upstreams::api::{SetUpstream, StoredUpstream};
    use edge::upstreams::catalog::PreviousUpstream;
    use entity::Data;
    use serde::de::DeserializeOwned;

    /// Checks the values of the golden bytes of a type's first layout.
    fn check_first_layout<T: Data + DeserializeOwned>(name: &str) {
        let (golden, start) =
            (include_str!("../../../../edge/src/upstreams/golden/wire.hex"), format!("{name} v1 "));
        let lines: Vec<_> =
            golden.lines().filter_map(|it| it.strip_prefix(&start)?.split_once(' ')).collect();
        assert!(!lines.is_empty(), "{name} has no lines");
        for (hex, json) in lines {
            let value: T = serde_json::from_str(json).expect("new fields have defaults");
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hexadecimal");
            let bytes: Vec<_> = (0..hex.len()).step_by(2).map(byte).collect();
            assert_eq!(T::decode(&bytes).ok(), Some(value));
        }
    }

    #[test]
    fn older_upstreams_keep_their_values() {
        check_first_layout::<PreviousUpstream>("PreviousUpstream");
        check_first_layout::<SetUpstream>("SetUpstream");
        check_first_layout::<StoredUpstream>("StoredUpstream");
    }

    #[test]
    fn a_route_has_grown_by_the_bytes_that_the_limit_does_not_count() {
        let golden = include_str!("../../../../edge/src/upstreams/golden/wire.hex");
        let line = golden.lines().find_map(|it| it.strip_prefix("SetUpstream v1 "));
        let (hex, json) = line.and_then(|it| it.split_once(' ')).unwrap();
        let upstream: SetUpstream = serde_json::from_str(json).unwrap();
        let bytes = upstream.encoded(entity::Release::NEWEST).len();
        assert_eq!(bytes, hex.len() / 2 + 32 * upstream.routes.len());
    }
}

mod validation {
    use edge::upstreams::api::SetUpstream;
    use edge::upstreams::validation::{is_path, is_url};

    #[test]
    fn https_compression_wildcards_and_unix_sockets_are_valid() {
        let mut upstream = SetUpstream::new("a", "*.example", "unix:/run/a.sock");
        assert_eq!(upstream.check(), Ok(()));
        upstream = SetUpstream::new("a", "a.example", "http://a");
        (upstream.routes[0].https, upstream.routes[0].is_compressed) = (true, true);
        assert_eq!(upstream.check(), Ok(()));
    }

    #[test]
    fn urls_and_paths_are_checked() {
        for url in ["http://a", "https://A.example:8443/", "http://[::1]:80", "http://10.0.0.7"] {
            assert!(is_url(url), "{url}");
        }
        for url in
            ["a:1", "ftp://a", "http://", "http://a/b", "http://u@a", "http://a:0", "http://a:+1"]
        {
            assert!(!is_url(url), "{url}");
        }
        assert!(is_url("unix:/run/a.sock") && !is_url("unix:a.sock") && !is_url("unix:/"));
        assert!(["/", "/a", "/a/b.c/"].into_iter().all(is_path));
        assert!(!["", "a", "//", "/a/../b", "/a b", "/a?b", "/%61"].into_iter().any(is_path));
    }
}
