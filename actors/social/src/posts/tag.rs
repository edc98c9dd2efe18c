//! Tag entity: the posts with one hashtag.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::page::{PageLimit, page};
use entity::limits::SCAN_ROWS_MAX;
use entity::registry::Rows;
use entity::{
    Answer, Context, Entity, Handle, Never, Operating, Operation, ProblemClass, Stop, Table, Time,
    data,
};

use crate::blocks::api::hidden;
use crate::posts::api::{PostCard, PostId, PostRef, TagName, Tags, cards};
use crate::posts::operations::PAGES_READ_MAX;

/// Hours that [`TagUsage`] looks back. Older posts have no weight in trends.
const USAGE_HOURS: usize = 72;

/// Most authors that [`TagUsage`] names: trends ask for each whether it is suspended.
pub const USAGE_AUTHORS_MAX: usize = 8;

/// Adds a post to a hashtag. A repeat changes nothing.
#[data]
pub struct AddToTag {
    /// Which post.
    pub of: PostRef,
}

/// Removes a post from a hashtag. A repeat changes nothing.
#[data]
pub struct RemoveFromTag {
    /// Which post.
    pub post: PostId,
}

/// Asks for the posts with the hashtag, newest first.
#[data]
pub struct TaggedPosts {
    /// Begins with the first post older than this one, with the newest when not given.
    pub before: Option<PostId>,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the posts with a hashtag.
#[data]
pub struct TaggedPage {
    /// Newest first, at most as many as wanted.
    pub posts: Vec<PostRef>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<PostId>,
}

/// Bars the hashtag, or lifts the bar. A barred tag lists no posts, so it neither trends nor is suggested.
#[data]
pub struct BarTag {
    /// Whether it is barred from now on.
    pub is_barred: bool,
}

/// Asks how the hashtag was used lately, by the posts that it lists now.
#[data]
pub struct ReadUsage {}

/// The use of a hashtag within the last three days.
#[data]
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
pub struct Tag {}

impl Entity for Tag {
    type Kind = Tags;
    type Tables = (Rows<Tagged>, Rows<Barred>);
}

/// Posts with the tag, and their authors.
pub enum Tagged {}

impl Table for Tagged {
    const NAME: &'static str = "tagged";
    const TAG: u8 = 1;
    type Key = PostId;
    type Row = UserId;
}

/// Has one row while the tag is barred.
pub enum Barred {}

impl Table for Barred {
    const NAME: &'static str = "barred";
    const TAG: u8 = 2;
    type Key = ();
    type Row = ();
}

impl Handle<BarTag> for Tag {
    fn handle(&mut self, bar: BarTag, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if bar.is_barred {
            cx.put::<Barred>(&(), &());
        } else {
            cx.remove::<Barred>(&());
        }
        Ok(())
    }
}

impl Handle<AddToTag> for Tag {
    fn handle(&mut self, add: AddToTag, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<Tagged>(&add.of.post, &add.of.author);
        Ok(())
    }
}

impl Handle<RemoveFromTag> for Tag {
    fn handle(&mut self, remove: RemoveFromTag, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.remove::<Tagged>(&remove.post);
        Ok(())
    }
}

impl Answer<TaggedPosts> for Tag {
    fn answer(&self, tagged: TaggedPosts, view: &Context<'_, Self>) -> Result<TaggedPage, Never> {
        let before = tagged.before.unwrap_or(PostId::MAX);
        let items_max = tagged.limit.items();
        let (rows, next) = page(newest(before, items_max + 1, view), items_max);
        let posts = rows.into_iter().map(|(post, author)| PostRef { author, post }).collect();
        Ok(TaggedPage { posts, next })
    }
}

impl Answer<ReadUsage> for Tag {
    fn answer(&self, _: ReadUsage, view: &Context<'_, Self>) -> Result<TagUsage, Never> {
        let hour = |time: Time| time.micros() / 3_600_000_000;
        let day = |post: PostId| hour(post.0.time()) / 24;
        let age = |post: PostId| {
            usize::try_from(hour(view.now()).saturating_sub(hour(post.0.time())))
                .unwrap_or(usize::MAX)
        };
        let mut rows = newest(PostId::MAX, SCAN_ROWS_MAX, view);
        rows.retain(|it| age(it.0) < USAGE_HOURS);
        let (mut authors_by_age, mut counted, mut posts) =
            (vec![0; USAGE_HOURS], BTreeSet::new(), 0);
        for &(post, author) in &rows {
            posts += u32::from(day(post) + 1 >= day(rows[0].0));
            authors_by_age[age(post)] += u32::from(counted.insert((author, day(post))));
        }
        let authors: BTreeSet<_> = counted.into_iter().map(|it| it.0).collect();
        let authors = authors.into_iter().take(USAGE_AUTHORS_MAX).collect();
        Ok(TagUsage { authors_by_age, authors, posts, is_complete: rows.len() < SCAN_ROWS_MAX })
    }
}

/// The latest posts before one. A barred tag lists none.
fn newest(before: PostId, limit: usize, view: &Context<'_, Tag>) -> Vec<(PostId, UserId)> {
    let is_barred = view.get::<Barred>(&()).is_some();
    if is_barred { Vec::new() } else { view.scan_back::<Tagged>(&before, limit) }
}

// List operation: the posts with a hashtag.

/// Asks for the posts with a hashtag, newest first. Those of blocked and muted users are left out.
#[data]
pub struct TagPosts {
    /// The tag, without `#`.
    pub tag: TagName,
    /// The `next` of the page before; begins with the newest when not given.
    pub cursor: Option<PostId>,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the posts with a hashtag.
#[data]
pub struct TagPostsPage {
    /// Newest first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<PostCard>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<PostId>,
}

impl Operation for TagPosts {
    type Reply = TagPostsPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<TagPostsPage, Stop> {
        let Self { tag, cursor, limit } = self;
        let (mut posts, mut next) = (Vec::new(), *cursor);
        // A round replaces the posts of hidden users in the one before.
        for _ in 0..PAGES_READ_MAX {
            let Some(left) = limit.left(posts.len()) else { break };
            let page = cx.ask(tag, &TaggedPosts { before: next, limit: left })??;
            let hidden = hidden(&page.posts.iter().map(|it| it.author).collect(), cx)?;
            posts.extend(page.posts.into_iter().filter(|it| !hidden.contains(&it.author)));
            next = page.next;
            if next.is_none() {
                break;
            }
        }
        Ok(TagPostsPage { items: cards(&posts, cx)?, next })
    }
}
