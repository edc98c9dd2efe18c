//! Unit tests of the service `trends`.

mod score {
    use std::time::Duration;

    use discovery::trends::api::{TREND_POINTS_MIN, TrendScore};
    use entity::Time;

    fn after(hours: u64) -> Time {
        Time(1_800_000_000_000_000) + Duration::from_hours(hours)
    }

    #[test]
    fn votes_lose_half_of_their_weight_in_the_half_life() {
        let mut score = TrendScore::default();
        for _ in 0..100 {
            score.add_vote(after(0));
        }
        let cases = [(0, 10_000), (1, 9_170), (4, 7_071), (8, 5_000), (16, 2_500), (24, 1_250)];
        for (hours, points) in cases {
            assert_eq!(score.points(after(hours)), points, "after {hours} hours");
        }
        assert_eq!(score.points(after(1_000_000)), 0);
        // A clock that is behind changes nothing.
        assert_eq!(score.points(Time(0)), 10_000);
    }

    #[test]
    fn one_account_alone_does_not_trend() {
        let mut score = TrendScore::default();
        for day in 0..100 {
            score.add_vote(after(24 * day));
            assert!(score.points(after(24 * day)) < TREND_POINTS_MIN);
        }
        score.add_vote(after(24 * 99 + 4));
        assert!(score.points(after(24 * 99 + 4)) >= TREND_POINTS_MIN);
    }
}

mod subject {
    use base::accounts::api::UserId;
    use discovery::trends::api::{NoSubject, TrendSubject};
    use entity::Key;
    use social::posts::api::{PostId, PostRef};

    #[test]
    fn keys_and_texts_name_one_subject() {
        let of = PostRef { author: UserId(entity::Id(7)), post: PostId(entity::Id(9)) };
        for subject in [TrendSubject::Tag("한글".parse().unwrap()), TrendSubject::Post(of)] {
            assert_eq!(TrendSubject::from_bytes(&subject.to_bytes()), Some(subject.clone()));
            assert_eq!(subject.to_string().parse(), Ok(subject));
        }
        for text in ["", "#", "tag", "#two words", "/", "a/b"] {
            assert_eq!(text.parse::<TrendSubject>(), Err(NoSubject), "{text}");
        }
    }
}
