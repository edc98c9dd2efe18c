//! Gaps of a feed: which posts of the followed authors its stream may lack.
//!
//! An author pushes posts from the moment at which it knows the follower: some time after the follow, or long after
//! it if a node is down. What was published before is the author's gap, and pages ask the author for it.
//!
//! **Every post of a followed author is in the stream, or on its way there, unless it is in the author's gap or older
//! than the [window](super::window).** Nothing is known of a new follow, so its gap has no end. The next page that is
//! read, or one of the next arrivals, lets the feed ask how far the gap reaches ([`MeasureGaps`]), and the author answers
//! with its newest post of that time ([`GapMeasured`]). Follow, unfollow and question take the same link, so the author
//! answers while it knows the follower because of that very follow, or not at all.
//!
//! **A page takes from an author only what is in the gap** ([`newest_taken`]), so what it has shown is in later pages too.
//! A later post would be missing from a page that does not ask the author, until its delivery has arrived.

use base::accounts::api::UserId;
use entity::{Context, Handle, Id, Never, Table, Time, data};

use crate::feeds::api::{GapMeasured, MeasureGaps};
use crate::feeds::feed::{Feed, FollowedAuthors, PulledFrom};
use crate::posts::api::{AuthorId, MeasureGap, PostId};

/// Most authors asked by one command, and most follows of an earlier release that it takes in.
const MEASURED_MAX: usize = 250;

/// Gaps of the followed authors.
pub enum Gaps {}

impl Table for Gaps {
    const NAME: &'static str = "gaps";
    const TAG: u8 = 5;
    type Key = UserId;
    type Row = Gap;
}

/// The gaps by their ends: a page asks the authors whose gaps reach into it. Those without a post are not here.
pub enum GapEnds {}

impl Table for GapEnds {
    const NAME: &'static str = "gap_ends";
    const TAG: u8 = 6;
    type Key = (PostId, UserId);
    type Row = ();
}

/// Up to which author the follows of an earlier release, which have no gaps, have been taken in.
pub enum TakenIn {}

impl Table for TakenIn {
    const NAME: &'static str = "taken_in";
    const TAG: u8 = 7;
    type Key = ();
    type Row = UserId;
}

/// Which posts of an author the stream may lack.
#[data]
#[derive(Copy)]
pub enum Gap {
    /// Any: the author is to be asked.
    Unknown,
    /// Any: the author has been asked.
    Asked {
        /// When. The answer repeats it, and counts for this follow alone.
        at: Time,
    },
    /// Those up to this one.
    Until {
        /// The newest one; [`PostId::MIN`] when there is none.
        post: PostId,
    },
    /// Any: the author leaves posts to be pulled.
    Pulled,
}

/// Sentinel for an open gap that needs no query. It sorts behind every post, and before the ends of gaps that need one.
pub(super) const ENDLESS: PostId = PostId(Id(Id::MAX.0 - 1));

impl Gap {
    fn end(self) -> PostId {
        match self {
            Self::Unknown => PostId::MAX,
            Self::Asked { .. } | Self::Pulled => ENDLESS,
            Self::Until { post } => post,
        }
    }
}

impl Handle<MeasureGaps> for Feed {
    fn handle(&mut self, _: MeasureGaps, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let has_taken_all_in = take_in(cx);
        let has_asked_all = ask(cx);
        if !has_taken_all_in || !has_asked_all {
            cx.send(&cx.key(), &MeasureGaps {});
        }
        Ok(())
    }
}

impl Handle<GapMeasured> for Feed {
    fn handle(&mut self, told: GapMeasured, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let GapMeasured { author, asked, newest } = told;
        if cx.get::<Gaps>(&author) == Some(Gap::Asked { at: asked }) {
            set(author, Some(newest.map_or(Gap::Unknown, |post| Gap::Until { post })), cx);
        }
        Ok(())
    }
}

/// The gap of an author who is followed from now on.
pub(super) fn begin(author: UserId, cx: &mut Context<'_, Feed>) {
    if cx.get::<TakenIn>(&()).is_none() && !has_old_follows(cx) {
        cx.put::<TakenIn>(&(), &LAST);
    }
    let gap = unmeasured(author, cx);
    let is_forgotten = probe::mutant!(GapForgotten);
    set(author, Some(if is_forgotten { Gap::Until { post: PostId::MIN } } else { gap }), cx);
}

/// An author who is followed no more has no gap.
pub(super) fn remove_gap(author: UserId, cx: &mut Context<'_, Feed>) {
    set(author, None, cx);
}

/// An author has posts to pull.
pub(super) fn open(author: UserId, cx: &mut Context<'_, Feed>) {
    if cx.get::<Gaps>(&author).is_some() {
        set(author, Some(Gap::Pulled), cx);
    }
}

/// The newest post that a page may take from an author whose gap has this end; none if it may take any.
///
/// A gap that is not measured yet will reach at least to the time of the question: the author handles it later, by the
/// hybrid clock. If it has not been asked yet, that time is now or later.
pub(super) fn newest_taken(
    end: PostId,
    author: UserId,
    view: &Context<'_, Feed>,
) -> Option<PostId> {
    if probe::mutant!(GapOverread) {
        return Some(PostId::MAX);
    }
    if end < ENDLESS {
        return Some(end);
    }
    let time = match view.get::<Gaps>(&author)? {
        Gap::Unknown => view.now(),
        Gap::Asked { at } => at,
        Gap::Until { .. } | Gap::Pulled => return None,
    };
    Some(PostId(Id::of_record(time, u32::MAX, 0)))
}

/// Whether there are follows of an earlier release that have no gaps yet.
pub(super) fn has_old_follows(view: &Context<'_, Feed>) -> bool {
    let taken_in = view.get::<TakenIn>(&()).unwrap_or(UserId::MIN);
    taken_in != LAST && !view.scan::<FollowedAuthors>(&taken_in.next(), 1).is_empty()
}

/// Whether there are authors to be asked how far their gaps reach.
pub(super) fn has_unknown(view: &Context<'_, Feed>) -> bool {
    !unknown(1, view).is_empty()
}

/// Behind every user.
const LAST: UserId = UserId(Id::MAX);

fn unmeasured(author: UserId, view: &Context<'_, Feed>) -> Gap {
    if view.get::<PulledFrom>(&author).is_some() { Gap::Pulled } else { Gap::Unknown }
}

fn unknown(count: usize, view: &Context<'_, Feed>) -> Vec<UserId> {
    let ends = view.scan::<GapEnds>(&(PostId::MAX, UserId::MIN), count);
    ends.into_iter().map(|((_, author), ())| author).collect()
}

/// Asks authors how far their gaps reach. Tells whether there are no others.
fn ask(cx: &mut Context<'_, Feed>) -> bool {
    let (authors, at) = (unknown(MEASURED_MAX, cx), cx.now());
    for author in &authors {
        set(*author, Some(Gap::Asked { at }), cx);
        let question = MeasureGap { follower: cx.key().0, asked: at };
        let refused = GapMeasured { author: *author, asked: at, newest: None };
        cx.send_or(&AuthorId(*author), &question, &refused);
    }
    authors.len() < MEASURED_MAX
}

/// Gives follows of an earlier release their gaps. Tells whether there are no others.
fn take_in(cx: &mut Context<'_, Feed>) -> bool {
    if !has_old_follows(cx) {
        return true;
    }
    let taken_in = cx.get::<TakenIn>(&()).unwrap_or(UserId::MIN);
    let follows = cx.scan::<FollowedAuthors>(&taken_in.next(), MEASURED_MAX);
    for (author, ()) in &follows {
        if cx.get::<Gaps>(author).is_none() {
            set(*author, Some(unmeasured(*author, cx)), cx);
        }
    }
    let is_done = follows.len() < MEASURED_MAX;
    let last = follows.last().filter(|_| !is_done).map_or(LAST, |(author, ())| *author);
    cx.put::<TakenIn>(&(), &last);
    is_done
}

fn set(author: UserId, gap: Option<Gap>, cx: &mut Context<'_, Feed>) {
    if let Some(before) = cx.get::<Gaps>(&author) {
        cx.remove::<GapEnds>(&(before.end(), author));
    }
    let Some(gap) = gap else { return cx.remove::<Gaps>(&author) };
    cx.put::<Gaps>(&author, &gap);
    if gap.end() != PostId::MIN {
        cx.put::<GapEnds>(&(gap.end(), author), &());
    }
}
