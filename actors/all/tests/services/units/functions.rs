//! Unit tests of the service `functions`.

mod definition {
    use edge::functions::api::FunctionSettings;

    #[test]
    fn hosts_are_allowed_by_name_or_by_their_end() {
        let allowed_hosts = vec!["a.example".to_owned(), "*.b.example".to_owned()];
        let settings = FunctionSettings { allowed_hosts, ..FunctionSettings::default() };
        assert!(["a.example", "x.y.b.example"].iter().all(|it| settings.allows(it)));
        assert!(!["xa.example", "b.example", "xb.example"].iter().any(|it| settings.allows(it)));
    }
}
