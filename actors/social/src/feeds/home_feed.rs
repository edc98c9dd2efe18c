//! Reading a feed: merges pushed and pulled posts into a page, hydrates it and ranks it. For the home feed, the public
//! feed, and any set of authors.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use base::accounts::api::{AccountProfile, HandleName, Profile, UserId};
use base::custom::Custom;
use base::page::PageLimit;
use base::text::text;
use entity::builtin::prelude::*;
use entity::operation::STEPS_MAX;

use crate::blocks::api::hidden;
use crate::feeds::feed::{FeedId, MeasureGaps, Newest, NewestPosts, Page, SOURCES_MAX, Sources};
use crate::follows::api::FOLLOWING_MAX;
use crate::posts::api::{
    Attachment, AuthorId, Mention, PostId, PostIds, PostIdsPage, PostRef, PostView, Visibility,
    look_up, look_up_for_feed,
};
use crate::reactions::api::{Engagement, ListOwn, Reaction, ReactorId, engagement};

/// Most steps that one round of a request takes: the feed names all whom a user may follow, list by list, and each list
/// of authors is queried; some authors are queried again; then texts and names are read.
const ROUND_STEPS_MAX: usize =
    2 * (FOLLOWING_MAX as usize).div_ceil(SOURCES_MAX - 1) + 1 + HYDRATION_STEPS_MAX;

/// Steps behind the last round: counts, the reader's own reactions to the posts, and to their authors.
const LAST_STEPS: usize = 3;

/// Asks for the newest posts of everybody whom the user follows, those that they share, and the user's own.
#[json]
#[derive(Default)]
pub struct HomeFeed {
    /// How the posts of the page are sorted. Each page has the same posts in either order.
    #[serde(default)]
    pub order: FeedOrder,
    /// The `next` of the page before, at most 47 bytes. Begins with the newest when not given.
    pub cursor: Option<String>,
    /// Most items wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
    /// Whether the latest posts have `engagement`, as ranked ones always do. It makes the page slower.
    #[serde(default)]
    pub with_engagement: bool,
}

/// How the posts of a page are sorted.
#[json]
#[derive(Copy, Default)]
pub enum FeedOrder {
    /// The newest first.
    #[default]
    Latest,
    /// First what the reader probably cares for: by time, reactions, and how often the reader reacts to the author.
    Ranked,
}

/// Some of a user's feed.
#[json]
pub struct HomePage {
    /// In the order wanted, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<HomeItem>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<Cursor>,
}

refusals! {
    /// Why there is no page.
    pub HomeFeedError {
        CursorInvalid => 422 "invalid_input" "The cursor is not the `next` of a page; begin without one.",
    }
}

#[operation(errors(HomeFeedError))]
async fn home_feed(request: &HomeFeed, cx: &RequestContext) -> Result<HomePage, Problem> {
    let mut cursor = Some(Cursor::read(request.cursor.as_deref())?);
    let feed = FeedId(UserId(cx.account()?));
    let mut hydrated = HydratedItems::default();
    let mut steps = 0;
    // A round replaces what turned out to be deleted in the one before.
    while let Some(Cursor(before)) = cursor
        && let Some(limit) = request.limit.left(hydrated.items.len())
        && steps + ROUND_STEPS_MAX + LAST_STEPS <= STEPS_MAX
    {
        let round = UncheckedPage::read(feed, before, limit, cx).await?;
        hydrated.add(&round.candidates, cx).await?;
        hydrated.leave_out_repeats();
        cursor = round.next.map(Cursor);
        steps += round.steps;
    }
    let items = match request.order {
        FeedOrder::Latest if request.with_engagement => hydrated.counted(cx).await?,
        // Counts would make a page more than half as slow again.
        FeedOrder::Latest => hydrated.items,
        FeedOrder::Ranked => {
            let mut items = hydrated.counted(cx).await?;
            rank(&mut items, cx).await?;
            items
        }
    };
    Ok(HomePage { items, next: cursor })
}

/// Posts of a page, before it is known which of them still exist.
struct UncheckedPage {
    /// Newest first.
    candidates: Vec<FeedCandidate>,
    /// The cursor of the next page.
    next: Option<PostId>,
    /// Steps that it took, with those that read texts and names.
    steps: usize,
}

impl UncheckedPage {
    async fn read(
        feed: FeedId,
        before: PostId,
        limit: PageLimit,
        cx: &RequestContext,
    ) -> Result<Self, Problem> {
        let newest = cx.ask(&feed, &Newest { before, item: None, limit }).await?;
        if newest.is_unmeasured {
            cx.gather(&feed, MeasureGaps {});
        }
        let mut merge = FeedPageMerge::new(&newest, limit.items());
        let mut steps = 1 + HYDRATION_STEPS_MAX;
        let mut sources = newest.sources.clone();
        let each = posts_of_each(sources.authors.len(), limit);
        loop {
            steps += ask(&mut merge, positions(&sources.authors, &newest), each, cx).await?;
            let Some(after) = sources.next else { break };
            sources = cx.ask(&feed, &Sources { after }).await?;
            steps += 1;
        }
        let unfinished = merge.unfinished();
        steps += ask(&mut merge, unfinished, limit, cx).await?;
        let (candidates, next) = merge.page();
        Ok(Self { candidates, next, steps })
    }
}

/// Most rounds of a page. Each replaces the items of the previous one that are hidden from the reader.
const PUBLIC_ROUNDS_MAX: usize = 4;

/// Some of the public feed.
#[json]
pub struct PublicPage {
    /// Newest first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<HomeItem>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<Offset>,
}

/// Asks for the newest posts of all authors.
#[operation]
async fn public_posts(
    cx: &RequestContext,
    /// The `next` of the page before; begins with the newest when not given.
    cursor: Option<Offset>,
    /// Most items wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PublicPage, Problem> {
    let (mut hydrated, mut next) = (HydratedItems::default(), cursor);
    for _ in 0..PUBLIC_ROUNDS_MAX {
        let Some(limit) = limit.left(hydrated.items.len()) else { break };
        let mut pages =
            cx.ask_many_recent([(FeedId::PUBLIC, Page { before: next, limit })]).await?;
        let page = pages.pop().expect("one answer for each question")?;
        let hidden = hidden(&page.items.iter().map(|it| it.author).collect(), cx).await?;
        let shown = page.items.iter().filter(|it| !hidden.contains(&it.author));
        let shown = shown.map(|it| FeedCandidate { author: it.author, post: it.post });
        hydrated.add(&shown.collect::<Vec<_>>(), cx).await?;
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    Ok(PublicPage { items: hydrated.items, next })
}

/// Most rounds of a page. Each replaces what turned out to be deleted, or a share, in the one before.
const ROUNDS_MAX: usize = 5;

/// Cursor and size of a page of a feed.
#[derive(Clone, Copy, Debug)]
pub struct FeedPageRequest<'a> {
    /// The `next` of the page before.
    pub cursor: Option<&'a str>,
    pub limit: PageLimit,
}

/// Reads posts of some users, at most [`SOURCES_MAX`], newest first: without shares, and
/// without users whom the reader is not to see.
pub async fn members_feed(
    mut users: BTreeSet<UserId>,
    wanted: FeedPageRequest<'_>,
    cx: &RequestContext,
) -> Result<HomePage, Problem> {
    let mut cursor = Some(Cursor::read(wanted.cursor)?);
    let hidden = hidden(&users, cx).await?;
    users.retain(|it| !hidden.contains(it));
    let mut hydrated = HydratedItems::default();
    for _ in 0..ROUNDS_MAX {
        let Some(Cursor(before)) = cursor else { break };
        let Some(limit) = wanted.limit.left(hydrated.items.len()) else { break };
        let mut merge = FeedPageMerge::empty(limit.items());
        let asked = users.iter().map(|it| (*it, before)).collect();
        ask(&mut merge, asked, posts_of_each(users.len(), limit), cx).await?;
        let unfinished = merge.unfinished();
        ask(&mut merge, unfinished, limit, cx).await?;
        let (candidates, next) = merge.page();
        hydrated.add_own(&candidates, cx).await?;
        cursor = next.map(Cursor);
    }
    Ok(HomePage { items: hydrated.counted(cx).await?, next: cursor })
}

/// Most steps of one [`HydratedItems::add`]: posts and whether they may be read; shared posts, blocks and follows for
/// them, whose authors are hidden; names.
const HYDRATION_STEPS_MAX: usize = 7;

/// Complete items, with the posts and profiles that were read for them.
#[derive(Debug, Default)]
pub(crate) struct HydratedItems {
    /// In the order of the candidates.
    pub(crate) items: Vec<HomeItem>,
    /// Posts that are known without a query.
    known: BTreeMap<PostId, PostView>,
    profiles: BTreeMap<UserId, AccountProfile>,
}

impl HydratedItems {
    /// No items yet, but some posts.
    pub(crate) fn knowing(posts: impl Iterator<Item = PostView>) -> Self {
        Self { known: posts.map(|it| (it.post, it)).collect(), ..Self::default() }
    }

    /// Adds the candidates that can be shown. A deleted post cannot, nor can one whose author has no account, nor a
    /// share of either, or of a post by a hidden author.
    pub(crate) async fn add(
        &mut self,
        candidates: &[FeedCandidate],
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        let mut posts = self.look_up(candidates, cx).await?;
        let shared: Vec<PostRef> = posts.values().filter_map(|it| it.share_of).collect();
        let authors: BTreeSet<UserId> = shared.iter().map(|it| it.author).collect();
        let (originals, hidden) = if probe::mutant!(ShareUnchecked) {
            (look_up_for_feed(&shared, &[], cx).await?.0, BTreeSet::new())
        } else {
            (look_up(&shared, cx).await?, hidden(&authors, cx).await?)
        };
        let authors = authors.into_iter().filter(|it| !self.profiles.contains_key(it));
        let profiles = cx.ask_many_recent(authors.map(|author| (author, Profile {}))).await?;
        self.learn_profiles(profiles.into_iter().flatten());
        let items = candidates.iter().filter_map(|FeedCandidate { author, post }| {
            let view = posts.remove(post)?;
            let Some(of) = view.share_of else { return self.item(*author, view) };
            let view = originals.get(&of.post).filter(|_| !hidden.contains(&of.author))?;
            let share = Share::new(*post, self.profiles.get(author)?);
            Some(HomeItem { share: Some(share), ..self.item(of.author, view.clone())? })
        });
        let items: Vec<_> = items.collect();
        self.items.extend(items);
        Ok(())
    }

    /// Adds the candidates that the caller may read without following their authors, but for shares.
    async fn add_own(
        &mut self,
        candidates: &[FeedCandidate],
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        let mut posts = look_up(&refs(candidates.iter()), cx).await?;
        posts.retain(|_, it| it.share_of.is_none());
        let own = candidates.iter().filter(|it| posts.contains_key(&it.post));
        let own: Vec<_> = own.copied().collect();
        self.known = posts;
        self.add(&own, cx).await
    }

    /// Keeps the latest item of each post: several users may have shared it.
    fn leave_out_repeats(&mut self) {
        let mut seen = BTreeSet::new();
        self.items.retain(|it| seen.insert(it.post));
    }

    /// The items with their counts, and the reader's own reactions.
    pub(crate) async fn counted(self, cx: &RequestContext) -> Result<Vec<HomeItem>, Problem> {
        let posts: Vec<PostId> = self.items.iter().map(|it| it.post).collect();
        let found = engagement(&posts, cx).await?;
        let counted = |it: HomeItem| HomeItem { engagement: found.get(&it.post).copied(), ..it };
        Ok(self.items.into_iter().map(counted).collect())
    }

    async fn look_up(
        &mut self,
        candidates: &[FeedCandidate],
        cx: &RequestContext,
    ) -> Result<BTreeMap<PostId, PostView>, Problem> {
        let unknown = candidates.iter().filter(|it| !self.known.contains_key(&it.post));
        let mut authors: BTreeSet<UserId> = candidates.iter().map(|it| it.author).collect();
        authors.retain(|it| !self.profiles.contains_key(it));
        let (mut posts, profiles) =
            look_up_for_feed(&refs(unknown), &Vec::from_iter(authors), cx).await?;
        self.learn_profiles(profiles);
        posts.append(&mut self.known);
        Ok(posts)
    }

    fn item(&self, author: UserId, view: PostView) -> Option<HomeItem> {
        Some(HomeItem::new(view, self.profiles.get(&author)?.clone()))
    }

    fn learn_profiles(&mut self, profiles: impl IntoIterator<Item = AccountProfile>) {
        self.profiles.extend(profiles.into_iter().map(|it| (it.user, it)));
    }
}

fn refs<'a>(candidates: impl Iterator<Item = &'a FeedCandidate>) -> Vec<PostRef> {
    candidates.map(|it| PostRef { author: it.author, post: it.post }).collect()
}

/// A post that belongs on the page, if it still exists.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FeedCandidate {
    pub(crate) author: UserId,
    pub post: PostId,
}

/// Posts of one page from several sources. One that two of them have counts once.
#[derive(Debug)]
pub struct FeedPageMerge {
    /// Most posts on the page.
    items_max: usize,
    /// The sources have no posts for the page that are older than this one.
    since: PostId,
    posts: BTreeMap<PostId, UserId>,
    /// Authors who have more posts, older than this one of theirs.
    cuts: BTreeMap<UserId, PostId>,
}

impl FeedPageMerge {
    /// Begins with what the feed knows.
    pub fn new(newest: &NewestPosts, items_max: usize) -> Self {
        let posts = newest.posts.iter().map(|it| (it.post, it.author)).collect();
        Self { items_max, since: newest.since, posts, cuts: BTreeMap::new() }
    }

    /// Begins with nothing: all posts come from authors.
    pub(crate) fn empty(items_max: usize) -> Self {
        let (posts, cuts) = (BTreeMap::new(), BTreeMap::new());
        Self { items_max, since: PostId::MIN, posts, cuts }
    }

    /// Adds a page of an author's posts, which continues from that author's previous cut.
    pub fn add(&mut self, author: UserId, page: PostIdsPage) {
        self.posts.extend(page.posts.into_iter().map(|post| (post, author)));
        match page.next {
            Some(cut) => self.cuts.insert(author, cut),
            None => self.cuts.remove(&author),
        };
    }

    /// Authors who may have further posts for the page, and where those begin.
    pub fn unfinished(&self) -> Vec<(UserId, PostId)> {
        let last = self.posts.range(self.since..).rev().nth(self.items_max - 1);
        let end = last.map_or(self.since, |(post, _)| *post);
        let cuts = self.cuts.iter().filter(|(_, cut)| end < **cut);
        cuts.map(|(author, cut)| (*author, *cut)).collect()
    }

    /// The page, and the cursor after it; none after the last post.
    pub fn page(self) -> (Vec<FeedCandidate>, Option<PostId>) {
        // Below the cut of an author, posts of that author may be missing.
        let since = self.cuts.into_values().fold(self.since, PostId::max);
        let mut known = self.posts.range(since..).rev();
        let taken = known.by_ref().take(self.items_max);
        let taken: Vec<_> =
            taken.map(|(post, author)| FeedCandidate { author: *author, post: *post }).collect();
        let next = match (known.next(), taken.last()) {
            (Some(_), Some(last)) => Some(last.post),
            _ => Some(since).filter(|it| *it != PostId::MIN),
        };
        (taken, next)
    }
}

/// Total posts requested from all authors at once: enough to fill pages, while memory stays bounded.
const ASKED_POSTS: usize = 2_000;

/// Fewest posts requested from each author. One with more for the page is queried again.
const ASKED_POSTS_MIN: usize = 4;

/// How many posts to request from each author at first.
fn posts_of_each(authors: usize, limit: PageLimit) -> PageLimit {
    let posts = ASKED_POSTS / authors.max(1);
    let posts = posts.clamp(ASKED_POSTS_MIN, limit.items().max(ASKED_POSTS_MIN));
    u32::try_from(posts).ok().and_then(|it| PageLimit::try_from(it).ok()).unwrap_or(limit)
}

/// The position from which each source of a page is queried.
pub(crate) fn positions(authors: &[UserId], newest: &NewestPosts) -> Vec<(UserId, PostId)> {
    let behind = |PostId(Id(end))| PostId(Id(end.saturating_add(1))).min(newest.before);
    let ends: BTreeMap<_, _> = newest.ends.iter().map(|it| (it.author, behind(it.post))).collect();
    authors.iter().map(|it| (*it, ends.get(it).copied().unwrap_or(newest.before))).collect()
}

/// Queries authors for posts, each from its own position. Returns the number of steps taken.
async fn ask(
    merge: &mut FeedPageMerge,
    asked: Vec<(UserId, PostId)>,
    limit: PageLimit,
    cx: &RequestContext,
) -> Result<usize, Problem> {
    if asked.is_empty() {
        return Ok(0);
    }
    let questions = asked
        .iter()
        .map(|(author, before)| (AuthorId(*author), PostIds { before: *before, limit }));
    let pages: Result<Vec<_>, Never> = cx.ask_many(questions).await?.into_iter().collect();
    for ((author, _), page) in asked.into_iter().zip(pages?) {
        merge.add(author, page);
    }
    Ok(1)
}

/// The text before the post's id.
const PREFIX: &str = "18446744073709551615-";

/// A reader's position: the last post of a page. The text is opaque to clients, and has 47 bytes.
#[data(json)]
#[derive(Copy)]
#[serde(try_from = "String", into = "String")]
pub struct Cursor(pub PostId);

impl Cursor {
    /// The position that a request names, the newest when it names none.
    pub(crate) fn read(text: Option<&str>) -> Result<Self, HomeFeedError> {
        text.map_or(Ok(Self(PostId::MAX)), str::parse).or(Err(HomeFeedError::CursorInvalid))
    }
}

/// The text is no cursor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoCursor;

impl fmt::Display for NoCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a cursor: the `next` of the page before")
    }
}

impl std::error::Error for NoCursor {}

impl FromStr for Cursor {
    type Err = NoCursor;

    fn from_str(text: &str) -> Result<Self, NoCursor> {
        let cursor = Self(text.strip_prefix(PREFIX).ok_or(NoCursor)?.parse().or(Err(NoCursor))?);
        // An id may have several texts; a cursor has one.
        (cursor.to_string() == text).then_some(cursor).ok_or(NoCursor)
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}", self.0)
    }
}

text!(Cursor);

/// A post with what is needed to show it.
#[json]
pub struct HomeItem {
    /// The post.
    pub post: PostId,
    /// Who published it.
    pub author: UserId,
    /// This repeats `author`, under the name that messages have for it.
    pub author_id: UserId,
    /// The author's handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, at most 50 characters, if the author has one.
    pub display_name: Option<String>,
    /// The file with the author's picture.
    pub avatar: Option<Id>,
    /// The application's own fields of the author's account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author_custom: Option<Custom>,
    /// The text, at most 4096 characters.
    pub body: String,
    /// When it was published.
    pub created_at: Time,
    /// The post that it answers.
    pub reply_to: Option<PostRef>,
    /// When its text was changed last.
    pub edited_at: Option<Time>,
    /// What readers are told before they see the text, at most 200 characters.
    pub warning: Option<String>,
    /// Accounts that the text names, at most 50.
    pub mentions: Vec<Mention>,
    /// Who may read it.
    pub visibility: Visibility,
    /// The post that it quotes.
    pub quote: Option<PostRef>,
    /// What is attached to it, at most 4.
    pub attachments: Vec<Attachment>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
    /// Who has brought it into the feed, if that was not its author.
    pub share: Option<Share>,
    /// Its counts, and what the reader has done with it. Ranked pages, lists and pages `with_engagement` have it.
    pub engagement: Option<Engagement>,
}

/// A share: a post of one user that another one passes on to their followers.
#[json]
pub struct Share {
    /// The share's own id. It is withdrawn under this one.
    pub post: PostId,
    /// Who shares.
    pub user: UserId,
    /// Their handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, at most 50 characters, if they have one.
    pub display_name: Option<String>,
}

impl HomeItem {
    /// A post with what is known of its author.
    pub(super) fn new(view: PostView, author: AccountProfile) -> Self {
        let AccountProfile {
            user: author,
            handle,
            display_name,
            avatar,
            custom: author_custom,
            ..
        } = author;
        let PostView { post, body, created_at, reply_to, edited_at, warning, mentions, .. } = view;
        let PostView { visibility, quote, attachments, custom, .. } = view;
        Self {
            post,
            author,
            author_id: author,
            handle,
            display_name,
            avatar,
            author_custom,
            body,
            created_at,
            reply_to,
            edited_at,
            warning,
            mentions,
            visibility,
            quote,
            attachments,
            custom,
            share: None,
            engagement: None,
        }
    }

    /// The id under which it came into the feed: that of the share, if it is one.
    pub(super) fn entry(&self) -> PostId {
        self.share.as_ref().map_or(self.post, |it| it.post)
    }
}

impl Share {
    /// A share with what is known of the user who shares.
    pub(super) fn new(post: PostId, user: &AccountProfile) -> Self {
        let AccountProfile { user, handle, display_name, .. } = user.clone();
        Self { post, user, handle, display_name }
    }
}

// Ranking of a page: which posts a reader probably cares for.
//
// A post ranks by its time, as if it had been published later than it was: by `REACTIONS_WORTH` for each doubling of
// the reactions and comments that it has, and by `AFFINITY_WORTH` for each doubling of the reader's own reactions to
// the author. So a post without reactions is where it is in the order of time, and no post stays on top for ever.

/// Ranking bonus for twice as many reactions and comments: people read a feed a few times a day.
const REACTIONS_WORTH: Duration = Duration::from_hours(1);

/// Ranking bonus for twice as many of the reader's own reactions to the author.
const AFFINITY_WORTH: Duration = Duration::from_hours(2);

/// Puts the items of a page in the order of their ranks.
async fn rank(items: &mut [HomeItem], cx: &RequestContext) -> Result<(), Problem> {
    let affinity = affinity(cx).await?;
    items.sort_by_cached_key(|it| {
        let reactions = it.engagement.map_or(0, |it| it.likes + it.shares + it.comments);
        Reverse(rank_of(it.entry().0.time(), reactions, affinity.get(&it.author).copied()))
    });
    Ok(())
}

/// The time by which a post is sorted: that of its publication, later for reactions.
pub fn rank_of(published: Time, reactions: u32, own: Option<u32>) -> Time {
    published
        + REACTIONS_WORTH * doublings(reactions)
        + AFFINITY_WORTH * doublings(own.unwrap_or(0))
}

/// 0 for none, 1 for one, 2 for three, 3 for seven.
pub fn doublings(count: u32) -> u32 {
    count.saturating_add(1).ilog2()
}

/// How often the reader has liked or shared posts of each author lately: among the last 100 likes and as many shares.
async fn affinity(cx: &RequestContext) -> Result<BTreeMap<UserId, u32>, Problem> {
    let reader = ReactorId(UserId(cx.account()?));
    let list = |reaction| (reader, ListOwn { reaction, before: None, limit: PageLimit::MAX });
    let mut affinity = BTreeMap::new();
    for page in cx.ask_many([Reaction::Like, Reaction::Share].map(list)).await? {
        for post in page?.posts {
            *affinity.entry(post.author).or_default() += 1;
        }
    }
    Ok(affinity)
}
