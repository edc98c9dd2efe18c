//! Hydration: loads the texts of posts by their ids, and the posts that shares pass on.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{AccountProfile, Profile, UserId};
use entity::{Operating, Stop};

use crate::blocks::api::hidden;
use crate::feeds::home_item::{HomeItem, Share};
use crate::feeds::merge::FeedCandidate;
use crate::posts::api::{PostId, PostRef, PostView, look_up, look_up_for_feed};
use crate::reactions::api::engagement;

/// Most steps of one [`Hydrated::add`]: posts and whether they may be read; shared posts, blocks and follows for
/// them, whose authors are hidden; names.
pub(crate) const HYDRATION_STEPS_MAX: usize = 7;

/// Items that are complete, and what making them brought to light.
#[derive(Debug, Default)]
pub(crate) struct Hydrated {
    /// In the order of the candidates.
    pub(crate) items: Vec<HomeItem>,
    /// Posts that are known without a query.
    known: BTreeMap<PostId, PostView>,
    profiles: BTreeMap<UserId, AccountProfile>,
}

impl Hydrated {
    /// No items yet, but some posts.
    pub(crate) fn knowing(posts: impl Iterator<Item = PostView>) -> Self {
        Self { known: posts.map(|it| (it.post, it)).collect(), ..Self::default() }
    }

    /// Adds the candidates that can be shown. A deleted post cannot, nor can one whose author has no account, nor a
    /// share of either, or of a post by a hidden author.
    pub(crate) fn add(
        &mut self,
        candidates: &[FeedCandidate],
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        let mut posts = self.look_up(candidates, cx)?;
        let shared: Vec<PostRef> = posts.values().filter_map(|it| it.share_of).collect();
        let authors: BTreeSet<UserId> = shared.iter().map(|it| it.author).collect();
        let (originals, hidden) = if probe::mutant!(ShareUnchecked) {
            (look_up_for_feed(&shared, [], cx)?.0, BTreeSet::new())
        } else {
            (look_up(&shared, cx)?, hidden(&authors, cx)?)
        };
        let authors = authors.into_iter().filter(|it| !self.profiles.contains_key(it));
        let profiles = cx.ask_many_recent(authors.map(|author| (author, Profile {})))?;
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
    pub(crate) fn add_own(
        &mut self,
        candidates: &[FeedCandidate],
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        let mut posts = look_up(&refs(candidates.iter()), cx)?;
        posts.retain(|_, it| it.share_of.is_none());
        let own = candidates.iter().filter(|it| posts.contains_key(&it.post));
        let own: Vec<_> = own.copied().collect();
        self.known = posts;
        self.add(&own, cx)
    }

    /// Keeps the latest item of each post: several users may have shared it.
    pub(crate) fn leave_out_repeats(&mut self) {
        let mut seen = BTreeSet::new();
        self.items.retain(|it| seen.insert(it.post));
    }

    /// The items with their counts, and what the reader has done with them.
    pub(crate) fn counted(self, cx: &mut Operating<'_>) -> Result<Vec<HomeItem>, Stop> {
        let posts: Vec<PostId> = self.items.iter().map(|it| it.post).collect();
        let found = engagement(&posts, cx)?;
        let counted = |it: HomeItem| HomeItem { engagement: found.get(&it.post).copied(), ..it };
        Ok(self.items.into_iter().map(counted).collect())
    }

    fn look_up(
        &mut self,
        candidates: &[FeedCandidate],
        cx: &mut Operating<'_>,
    ) -> Result<BTreeMap<PostId, PostView>, Stop> {
        let unknown = candidates.iter().filter(|it| !self.known.contains_key(&it.post));
        let mut authors: BTreeSet<UserId> = candidates.iter().map(|it| it.author).collect();
        authors.retain(|it| !self.profiles.contains_key(it));
        let (mut posts, profiles) = look_up_for_feed(&refs(unknown), authors, cx)?;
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
