//! Unit tests of the service `warehouse`.

mod layout {
    use warehouse::warehouse::api::Day;

    #[test]
    fn days_are_found_in_keys() {
        let cases = [
            ("events/day=1970-01-03/000001.parquet", Some(2)),
            ("reports/a/report_day=2024-02-29/result.parquet", Some(19_782)),
            ("events/day=2023-02-29/000001.parquet", None),
            ("events/day=1970-01-03/notes.txt", None),
            ("events/000001.parquet", None),
        ];
        for (key, expected) in cases {
            assert_eq!(Day::in_key(key), expected.map(Day), "{key}");
        }
        assert_eq!(Day(19_782).first_of(2).to_string(), "2024-02-28");
    }
}
