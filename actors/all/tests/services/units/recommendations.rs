//! Unit tests of the service `recommendations`.

mod audience {
    use discovery::recommendations::api::{AudienceTaste, TasteVector};

    #[test]
    fn lift_is_the_smoothed_ratio_of_observed_to_expected_viewers() {
        let taste = |bucket| TasteVector { buckets: vec![bucket] };
        for (viewers, bucket, expected) in
            [(0, 1, [1.0, 1.0]), (6, 1, [1.75, 0.25]), (6, 3, [1.0, 1.0]), (98, 2, [0.125, 1.98])]
        {
            let mut audiences = [AudienceTaste::default(), AudienceTaste::default()];
            for _ in 0..viewers {
                audiences[0].add(&taste(1));
                audiences[1].add(&taste(2));
            }
            for (lift, wanted) in taste(bucket).lifts(&audiences).into_iter().zip(expected) {
                assert!((lift - wanted).abs() < 1e-9, "{viewers} viewers: {lift}");
            }
        }
    }
}

mod heat {
    use std::time::Duration;

    use discovery::recommendations::api::DecayingViewScore;
    use entity::Time;

    #[test]
    fn views_add_up_and_decay() {
        let day = |days: u64| Time(1_800_000_000_000_000) + Duration::from_hours(24 * days);
        let cases: [(&[u64], u64, f64); 5] = [
            (&[], 0, 0.0),
            (&[0], 2, 0.5),
            (&[0, 2, 4], 4, 1.75),
            (&[4, 0, 2], 4, 1.75),
            (&[0; 1_000], 6, 125.0),
        ];
        for (days, at, expected) in cases {
            let heat = days
                .iter()
                .map(|it| DecayingViewScore(day(*it)))
                .fold(DecayingViewScore::default(), DecayingViewScore::plus);
            assert!((heat.weight(day(at)) - expected).abs() < 1e-3, "{days:?}");
        }
    }
}
