//! Tag entity: the posts with one hashtag.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;

use crate::posts::markup::TagName;
use crate::posts::types::{PostId, PostRef};

/// Hours that [`TagUsage`] covers. Older posts have no weight in trends.
const USAGE_HOURS: usize = 72;

/// Most authors that [`TagUsage`] names: trends check for each whether it is suspended.
pub const USAGE_AUTHORS_MAX: usize = 8;

/// Some of the posts with a hashtag.
#[data]
pub struct TaggedPage {
    /// Newest first, at most as many as wanted.
    pub posts: Vec<PostRef>,
    /// The cursor of the next page.
    pub next: Option<PostId>,
}

/// The use of a hashtag within the last three days.
#[data(json)]
pub struct TagUsage {
    /// How many authors used it, by hours before now, at most 72. An author counts once a day, with the latest post.
    pub authors_by_age: Vec<u32>,
    /// Some of the authors, at most [`USAGE_AUTHORS_MAX`].
    pub authors: Vec<UserId>,
    /// Posts of the day when it was used last and the day before.
    pub posts: u32,
    /// Whether these are all posts of that time. Only the latest 1,000 are read.
    pub is_complete: bool,
}

/// A hashtag. All of it is in its tables.
#[data]
#[derive(Default)]
pub struct HashtagTimeline {}

tables! {
    /// Posts with the tag, and their authors.
    1: pub Tagged "tagged": PostId => UserId;
    /// Has one row while the tag is barred.
    2: pub Barred "barred": () => ();
}

#[actor("posts.tag", key = TagName, tables(Tagged, Barred))]
impl HashtagTimeline {
    /// Bars the hashtag, or lifts the bar. A barred tag lists no posts, so it neither trends nor is suggested.
    #[command(3)]
    fn bar_tag(
        &mut self,
        cx: &mut Context,
        /// Whether it is barred from now on.
        is_barred: bool,
    ) {
        if is_barred {
            cx.put::<Barred>(&(), &());
        } else {
            cx.remove::<Barred>(&());
        }
    }

    /// Adds a post to a hashtag. A repeat changes nothing.
    #[command(1)]
    fn add_to_tag(&mut self, cx: &mut Context, of: PostRef) {
        cx.put::<Tagged>(&of.post, &of.author);
    }

    /// Removes a post from a hashtag. A repeat changes nothing.
    #[command(2, frees_space)]
    fn remove_from_tag(&mut self, cx: &mut Context, post: PostId) {
        cx.remove::<Tagged>(&post);
    }

    /// Reads the posts with the hashtag, newest first.
    #[query(1)]
    fn tagged_posts(
        &self,
        cx: &Context,
        /// Begins with the first post older than this one, with the newest when not given.
        before: Option<PostId>,
        /// Most posts wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> TaggedPage {
        let rows = newest(before.unwrap_or(PostId::MAX), limit.items() + 1, cx);
        let Page { items: rows, next } = Page::of_rows(rows, limit.items());
        let posts = rows.into_iter().map(|(post, author)| PostRef { author, post }).collect();
        TaggedPage { posts, next }
    }

    /// Asks how the hashtag was used lately, by the posts that it lists now.
    #[query(2, json)]
    fn read_usage(&self, cx: &Context) -> TagUsage {
        let hour = |time: Time| time.micros() / 3_600_000_000;
        let day = |post: PostId| hour(post.0.time()) / 24;
        let age = |post: PostId| {
            usize::try_from(hour(cx.now()).saturating_sub(hour(post.0.time())))
                .unwrap_or(usize::MAX)
        };
        let mut rows = newest(PostId::MAX, SCAN_ROWS_MAX, cx);
        rows.retain(|it| age(it.0) < USAGE_HOURS);
        let (mut authors_by_age, mut counted, mut posts) =
            (vec![0; USAGE_HOURS], BTreeSet::new(), 0);
        for &(post, author) in &rows {
            posts += u32::from(day(post) + 1 >= day(rows[0].0));
            authors_by_age[age(post)] += u32::from(counted.insert((author, day(post))));
        }
        let authors: BTreeSet<_> = counted.into_iter().map(|it| it.0).collect();
        let authors = authors.into_iter().take(USAGE_AUTHORS_MAX).collect();
        TagUsage { authors_by_age, authors, posts, is_complete: rows.len() < SCAN_ROWS_MAX }
    }
}

/// The latest posts before one. A barred tag lists none.
fn newest(
    before: PostId,
    limit: usize,
    cx: &Context<'_, HashtagTimeline>,
) -> Vec<(PostId, UserId)> {
    let is_barred = cx.get::<Barred>(&()).is_some();
    if is_barred { Vec::new() } else { cx.scan_back::<Tagged>(&before, limit) }
}
