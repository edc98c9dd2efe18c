//! Unit tests of the service `feeds`.

mod channel {
    use base::accounts::api::{Account, UserId};
    use entity::operation::OperationStep;
    use entity::{Caller, Channel, Id, Kind};
    use social::feeds::api::{FeedChannel, FeedItem};
    use social::posts::api::{Author, PostId};

    use crate::units::lone::run_scripted;

    /// The kind of the entities that are queried first to render a post.
    fn asked(body: Option<&str>) -> u16 {
        let (author, post) = (UserId(Id(1)), PostId(Id(2)));
        let item = FeedItem::Post { author, post, body: body.map(str::to_owned) };
        match run_scripted(&Caller::Operator, [], async |cx| FeedChannel::show(&[item], &cx).await)
        {
            Err(OperationStep::AskRecent(requests)) => requests[0].to.kind,
            ran => panic!("{ran:?}"),
        }
    }

    #[test]
    fn a_post_pushed_with_its_text_needs_no_query() {
        assert_eq!(asked(None), Author::TAG);
        assert_eq!(asked(Some("hello")), Account::TAG);
    }
}

mod cursor {
    use entity::Id;
    use social::feeds::api::{Cursor, NoCursor};
    use social::posts::api::PostId;

    #[test]
    fn a_cursor_comes_back_from_its_text() {
        let (cursor, text) =
            (Cursor(PostId(Id(9))), "18446744073709551615-00000000000000000000000009");
        assert_eq!((cursor.to_string(), text.parse()), (text.to_owned(), Ok(cursor)));
    }

    #[test]
    fn arbitrary_input_is_the_one_text_of_a_cursor_or_refused() {
        fuzz::target("cursor").seeds([Cursor(PostId::MAX).to_string()]).run(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            if let Ok(cursor) = text.parse::<Cursor>() {
                assert_eq!(cursor.to_string(), text);
            }
        });
    }

    #[test]
    fn other_texts_are_refused() {
        let (id, max) = (Id(9), u64::MAX);
        let cases = [String::new(), format!("{max}-"), format!("7-{id}"), format!("{max}-{id}-")];
        for text in cases {
            assert_eq!(text.parse::<Cursor>(), Err(NoCursor), "{text}");
        }
    }
}

mod merge {
    use base::accounts::api::UserId;
    use entity::Id;
    use social::feeds::api::{FeedPageMerge, FeedPost, NewestPosts, SourceList};
    use social::posts::api::{PostId, PostIdsPage};

    fn post(number: u128) -> PostId {
        PostId(Id(number))
    }

    fn user(number: u128) -> UserId {
        UserId(Id(number))
    }

    /// Posts of author 1 that the feed knows, back to `since`.
    fn known(posts: &[u128], since: u128) -> NewestPosts {
        let posts = posts.iter().map(|it| FeedPost { author: user(1), post: post(*it) });
        NewestPosts {
            before: PostId::MAX,
            since: post(since),
            posts: posts.collect(),
            sources: SourceList { authors: Vec::new(), next: None },
            ends: Vec::new(),
            is_unmeasured: false,
        }
    }

    fn list(posts: &[u128], next: Option<u128>) -> PostIdsPage {
        PostIdsPage { posts: posts.iter().copied().map(post).collect(), next: next.map(post) }
    }

    /// Merges at most three posts: expects those on the page, the next cursor, and the authors to query again.
    #[track_caller]
    fn check(
        known: &NewestPosts,
        lists: &[(&[u128], Option<u128>)],
        expected: (&[u128], Option<u128>, &[u128]),
    ) {
        let mut merge = FeedPageMerge::new(known, 3);
        for (author, (posts, next)) in (2..).zip(lists) {
            merge.add(user(author), list(posts, *next));
        }
        let unfinished: Vec<_> = merge.unfinished().iter().map(|(author, _)| author.0.0).collect();
        let (taken, next) = merge.page();
        let taken: Vec<_> = taken.iter().map(|it| it.post.0.0).collect();
        assert_eq!((&taken[..], next.map(|it| it.0.0), &unfinished[..]), expected);
    }

    #[test]
    fn the_newest_posts_of_all_sources_come_first() {
        check(&known(&[7, 4], 0), &[(&[5], None)], (&[7, 5, 4], None, &[]));
        check(&known(&[7, 4], 0), &[(&[6, 5], None)], (&[7, 6, 5], Some(5), &[]));
        check(&known(&[7, 5], 0), &[(&[6, 5], None)], (&[7, 6, 5], None, &[]));
        check(&known(&[], 0), &[], (&[], None, &[]));
    }

    #[test]
    fn a_page_ends_where_the_feed_knows_nothing_more() {
        check(&known(&[7, 5], 5), &[(&[6, 4], None)], (&[7, 6, 5], Some(5), &[]));
        check(&known(&[7], 5), &[(&[6, 4], None)], (&[7, 6], Some(5), &[]));
        check(&known(&[], 5), &[], (&[], Some(5), &[]));
    }

    #[test]
    fn a_page_ends_where_the_list_of_an_author_is_cut() {
        check(&known(&[4], 0), &[(&[9, 6], Some(6)), (&[5], None)], (&[9, 6], Some(6), &[2]));
        check(&known(&[8, 7], 0), &[(&[9, 6], Some(6))], (&[9, 8, 7], Some(7), &[]));
        check(&known(&[8], 0), &[(&[9, 6], Some(6))], (&[9, 8, 6], Some(6), &[]));
    }

    #[test]
    fn a_list_goes_on() {
        let mut merge = FeedPageMerge::new(&known(&[4], 0), 3);
        merge.add(user(2), list(&[9], Some(9)));
        assert_eq!(merge.unfinished(), [(user(2), post(9))]);
        merge.add(user(2), list(&[6, 5], None));
        assert_eq!(merge.unfinished(), []);
        assert_eq!(merge.page().1, Some(post(5)));
    }
}

mod public_feed {
    use entity::{ChannelType, EntityAddress, Key, Kind};
    use social::feeds::api::{Feed, FeedId, PublicChannel};

    #[test]
    fn only_the_public_feed_is_public() {
        let channel = ChannelType::of::<PublicChannel>();
        let public = EntityAddress { kind: Feed::TAG, key: FeedId::PUBLIC.to_bytes() };
        assert_eq!(channel.find("all"), Some(public));
        assert_eq!(channel.find(&FeedId::PUBLIC.to_string()), None);
    }
}

mod rank {
    use std::time::Duration;

    use entity::Time;
    use social::feeds::api::{doublings, rank_of};

    #[test]
    fn reactions_lift_a_post_by_hours() {
        let noon = Time(12 * 3_600_000_000);
        let cases = [
            (0, None, 0),
            (1, None, 1),
            (3, None, 2),
            (1_000, None, 9),
            (0, Some(1), 2),
            (3, Some(3), 6),
        ];
        for (reactions, own, hours) in cases {
            let expected = noon + Duration::from_hours(hours);
            assert_eq!(rank_of(noon, reactions, own), expected, "{reactions} {own:?}");
        }
        assert_eq!(doublings(u32::MAX), 31);
    }
}
