//! Unit tests of the service `upstreams`.

mod released {
    use entity::{Data, Release, Upgrade};
    use serde::de::DeserializeOwned;
    use upstreams::upstreams::api::{SetUpstream, StoredUpstream, UpstreamList};
    use upstreams::upstreams::catalog::PreviousUpstream;

    /// Checks the bytes that release 3 has written for a type, in both directions.
    fn check_released<T: Data + DeserializeOwned>(name: &str) {
        let (golden, start) = (
            include_str!("../../../upstreams/src/upstreams/golden/wire.hex"),
            format!("{name} v1 "),
        );
        let lines: Vec<_> =
            golden.lines().filter_map(|it| it.strip_prefix(&start)?.split_once(' ')).collect();
        assert!(!lines.is_empty(), "{name} has no lines");
        for (hex, json) in lines {
            let value: T = serde_json::from_str(json).expect("new fields have defaults");
            let bytes = value.encoded(Release(3));
            assert_eq!(entity::digest::hex(&bytes), hex, "{json}");
            assert_eq!(T::decode(&bytes).ok(), Some(value));
        }
    }

    #[test]
    fn upstreams_of_release_3_keep_their_values_and_their_bytes() {
        check_released::<PreviousUpstream>("PreviousUpstream");
        check_released::<SetUpstream>("SetUpstream");
        check_released::<StoredUpstream>("StoredUpstream");
        check_released::<UpstreamList>("UpstreamList");
    }

    #[test]
    fn only_what_release_3_can_serve_has_its_layout() {
        let plain = SetUpstream::new("a", "a.example", "http://a");
        assert_eq!(plain.in_release_3().map(Upgrade::up), Some(plain.clone()));
        let changes: [fn(&mut SetUpstream); 4] = [
            |it| it.routes[0].https = true,
            |it| it.routes[0].is_compressed = true,
            |it| it.routes[0].host = "*.example".into(),
            |it| it.servers[0].url = "unix:/run/a.sock".into(),
        ];
        for change in changes {
            let mut newer = plain.clone();
            change(&mut newer);
            assert_eq!((newer.check(), newer.in_release_3()), (Ok(()), None));
        }
    }
}

mod validation {
    use upstreams::upstreams::validation::{is_path, is_url};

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
