//! Simulation workload: pages of a home feed show what follows from all follows, posts, shares, blocks and mutes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{Open, PasswordHash, UserId};
use base::page::PageLimit;
use entity::setting::SettingValues;
use entity::{Caller, Data, Id};
use workload::{
    Call, CallOutcome, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::blocks::api::{Block, BlockerId, FindHidden, Mute, Unblock, Unmute};
use crate::feeds::fan_out::{Backlog, FanOutId};
use crate::feeds::feed::{FeedId, ITEMS_MAX, MeasureGaps};
use crate::feeds::home_feed::{FeedOrder, HomeFeed, HomeItem};
use crate::feeds::newcomer_workload::FeedPagingWorkload;
use crate::follows::api::{Follow, FollowError, FollowerId, Unfollow};
use crate::follows::workload::followed;
use crate::posts::api::{
    AddShare, AuthorId, Delete, Lookup, PostId, PostIds, PostRef, Publish, PublishedPost,
    PullAboveFollowers, RemoveShare,
};
use crate::posts::workload::archive;

/// The first user of this workload. Authors come first, then readers.
const USERS_FROM: u128 = 4_000_000;

/// The first of the newcomers, behind all readers.
const NEWCOMERS_FROM: u128 = USERS_FROM + 100_000;

/// How often one author publishes more than a feed keeps.
const NOISE: Probability = Probability(40_000);

/// Pages in which a long feed is read, or a few more.
const PAGES: u128 = 50;

pub fn workload(chance: &mut Rng, settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(FeedsWorkload::new(chance, settings.get::<PullAboveFollowers>()))
}

/// Publishes, deletes, shares, follows and unfollows, blocks and mutes.
#[derive(Debug)]
struct FeedsWorkload {
    clients: usize,
    authors: u64,
    readers: u64,
    /// An author with many followers, and their number. Above the inline limit the fan-out delivers; above the setting, followers
    /// pull.
    crowd: Option<(UserId, u64)>,
    /// An author who publishes more than a feed keeps before others do anything.
    noisy: Option<UserId>,
    pending: PendingOperations<FeedAction>,
    newcomers: FeedPagingWorkload,
    /// Posts that their authors know of, and that no client has tried to delete.
    published: BTreeMap<UserId, BTreeSet<PostId>>,
}

#[derive(Clone, Copy, Debug)]
enum FeedAction {
    /// May be refused because of a block.
    Follow,
    Publish(UserId),
    Other,
}

impl FeedsWorkload {
    /// Few authors, more readers, now and then a crowd or much noise.
    fn new(chance: &mut Rng, pull_above_followers: u64) -> Self {
        let mut reading = Self {
            clients: chance.within(1..=6).try_into().expect("a few"),
            authors: chance.within(1..=6),
            readers: chance.within(1..=20),
            crowd: None,
            noisy: None,
            pending: PendingOperations::default(),
            newcomers: FeedPagingWorkload::new(UserId(Id(USERS_FROM)), NEWCOMERS_FROM),
            published: BTreeMap::new(),
        };
        let sizes = [250, 254, 257, pull_above_followers - 4, pull_above_followers + 1, 520];
        let with_crowd = chance.hits(Probability(250_000));
        let (size, author) = (*chance.pick(&sizes), chance.below(reading.authors));
        if with_crowd {
            reading.crowd = Some((reading.author(author), size));
        } else if chance.hits(NOISE) {
            reading.noisy = Some(reading.author(author));
            reading.readers = 1;
        }
        reading
    }

    fn author(&self, number: u64) -> UserId {
        debug_assert!(number < self.authors, "one of the authors");
        UserId(Id(USERS_FROM + u128::from(number)))
    }

    fn reader(&self, number: u64) -> UserId {
        UserId(Id(USERS_FROM + u128::from(self.authors + number)))
    }

    /// All users who read a feed, including the authors and the crowd.
    fn everybody(&self) -> impl Iterator<Item = UserId> {
        let crowd = self.crowd.map_or(0, |(_, size)| size);
        let readers = (0..self.readers + crowd).map(|number| self.reader(number));
        (0..self.authors).map(|number| self.author(number)).chain(readers)
    }

    fn publish(&mut self, client: usize, author: UserId) -> Call {
        self.pending.begin(client, FeedAction::Publish(author));
        Call::command(&AuthorId(author), &Publish { body: "Look".to_owned() })
    }

    fn delete(&mut self, client: usize, author: UserId, chance: &mut Rng) -> Option<Call> {
        let posts = self.published.get_mut(&author)?;
        let post = *posts.iter().nth(chance.index(posts.len().max(1)))?;
        posts.remove(&post);
        self.pending.begin(client, FeedAction::Other);
        Some(Call::command(&AuthorId(author), &Delete { post }))
    }

    /// An author shares a post of another one, or takes that back.
    fn share(&mut self, client: usize, author: UserId, chance: &mut Rng) -> Option<Call> {
        let of = self.author(chance.below(self.authors));
        let posts = self.published.get(&of)?;
        let post = *posts.iter().nth(chance.index(posts.len().max(1)))?;
        self.pending.begin(client, FeedAction::Other);
        Some(if chance.below(4) == 0 {
            Call::command(&AuthorId(author), &RemoveShare { post })
        } else {
            Call::command(&AuthorId(author), &AddShare { of: PostRef { author: of, post } })
        })
    }

    /// Checks that an author has all published posts and no pending fan-out, and returns the posts.
    fn check_author(
        &self,
        author: UserId,
        view: &mut SettledWorld<'_>,
    ) -> Result<Vec<PostId>, String> {
        let posts: Vec<_> = archive(view, AuthorId(author))?.into_keys().collect();
        let published = self.published.get(&author).cloned().unwrap_or_default();
        let is_lost = published.iter().any(|post| !posts.contains(post));
        holds(!is_lost, || format!("{author} has {posts:?} of {published:?}"))?;
        let backlog = view.ask(&FanOutId(author), &Backlog {})?.tasks;
        holds(backlog == 0, || format!("{author} has {backlog} pushes to do"))?;
        Ok(posts)
    }
}

/// A reader or an author blocks or mutes, or takes that back.
fn bar(reader: UserId, author: UserId, chance: &mut Rng) -> Call {
    match chance.below(7) {
        0 => Call::command(&BlockerId(reader), &Mute { user: author }),
        1 | 2 => Call::command(&BlockerId(reader), &Unmute { user: author }),
        3 => Call::command(&BlockerId(reader), &Block { user: author }),
        4 => Call::command(&BlockerId(reader), &Unblock { user: author }),
        5 => Call::command(&BlockerId(author), &Block { user: reader }),
        _ => Call::command(&BlockerId(author), &Unblock { user: reader }),
    }
}

/// A post or a share that an author brings into feeds.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct ExpectedEntry {
    shown: PostId,
    author: UserId,
}

/// All entries of an author by their ids.
fn entries(
    author: UserId,
    archives: &BTreeMap<UserId, Vec<PostId>>,
    view: &mut SettledWorld<'_>,
) -> Result<BTreeMap<PostId, ExpectedEntry>, String> {
    let (of, limit) = (AuthorId(author), PageLimit::MAX);
    let own = archives[&author].iter().map(|post| (*post, ExpectedEntry { shown: *post, author }));
    let mut entries: BTreeMap<_, _> = own.collect();
    let mut next = Some(PostId::MAX);
    while let Some(before) = next {
        let page = view.ask(&of, &PostIds { before, limit })?;
        let posts: Vec<_> = page.posts.into_iter().filter(|it| !entries.contains_key(it)).collect();
        let shares = view.ask(&of, &Lookup { posts })?.posts.into_iter().flatten();
        for (share, of) in shares.filter_map(|it| Some((it.post, it.share_of?))) {
            if archives[&of.author].contains(&of.post) {
                entries.insert(share, ExpectedEntry { shown: of.post, author: of.author });
            }
        }
        next = page.next;
    }
    Ok(entries)
}

/// Pages have what all who are followed bring, and the reader's own, but for hidden users: newest first, and each post
/// once per page.
fn check_reader(
    reader: UserId,
    entries: &BTreeMap<UserId, BTreeMap<PostId, ExpectedEntry>>,
    view: &mut SettledWorld<'_>,
) -> Result<(), String> {
    let mut follows = followed(view, reader)?;
    follows.insert(reader);
    let users = entries.keys().copied().filter(|it| *it != reader).collect();
    let hidden = view.ask(&BlockerId(reader), &FindHidden { users })?.users;
    let hidden: BTreeSet<UserId> = hidden.into_iter().map(|it| it.user).collect();
    let sources = follows.difference(&hidden).filter_map(|author| entries.get(author)).flatten();
    let expected = sources.filter(|(_, entry)| !hidden.contains(&entry.author));
    let expected: BTreeMap<PostId, ExpectedEntry> =
        expected.map(|(id, entry)| (*id, *entry)).collect();

    let order = if reader.0.0.is_multiple_of(4) { FeedOrder::Ranked } else { FeedOrder::Latest };
    // The size of pages differs from reader to reader; a long feed is read in large ones.
    let most = u128::from(u32::from(PageLimit::MAX));
    let size = (1 + reader.0.0 % most).max(expected.len() as u128 / PAGES).min(most);
    let limit = u32::try_from(size).ok().and_then(|it| PageLimit::try_from(it).ok());
    let limit = limit.expect("within its range");
    let mut asked = HomeFeed { order, limit, ..HomeFeed::default() };
    let mut before = PostId::MAX;
    loop {
        let page = view.perform(&Caller::Account(reader.0), &asked)?;
        holds(page.items.len() <= asked.limit.items(), || "a page is too long".to_owned())?;
        let until = page.next.map_or(PostId::MIN, |it| it.0);
        holds(until < before, || format!("the feed of {reader} does not go on at {until}"))?;
        let mut shown = BTreeSet::new();
        let part = expected.range(until..before).rev();
        let part = part.filter(|(_, entry)| shown.insert(entry.shown));
        let part: Vec<PostId> = part.map(|(id, _)| *id).collect();
        let mut found: Vec<PostId> = page.items.iter().map(HomeItem::entry).collect();
        if order == FeedOrder::Ranked {
            found.sort_unstable_by_key(|it| Reverse(*it));
        }
        holds(found == part, || {
            let (missing, foreign) = (without(&part, &found), without(&found, &part));
            let (right, wrong) = (part.len(), found.len());
            format!("{reader} sees {wrong} of {right} posts: not {missing:?}, but {foreign:?}")
        })?;
        let Some(next) = page.next else { return Ok(()) };
        asked.cursor = Some(next.to_string());
        before = until;
    }
}

/// The `posts` that are not among `others`.
fn without(posts: &[PostId], others: &[PostId]) -> Vec<PostId> {
    let others: BTreeSet<_> = others.iter().collect();
    posts.iter().filter(|it| !others.contains(it)).copied().collect()
}

impl Workload for FeedsWorkload {
    fn clients(&self) -> usize {
        self.clients + 1
    }

    fn ground(&mut self, chance: &mut Rng) -> Vec<Call> {
        let open = |number| {
            let handle = format!("reads_{number}").parse().expect("a handle");
            let open = Open { handle, password_hash: PasswordHash("hash".into()) };
            Call::command(&self.author(number), &open)
        };
        let mut calls: Vec<_> = (0..self.authors).map(open).collect();
        let follow = |reader, author| Call::command(&FollowerId(reader), &Follow { user: author });
        if let Some((author, size)) = self.crowd {
            calls.extend((0..size).map(|it| follow(self.reader(self.readers + it), author)));
        }
        for reader in 0..self.readers {
            for author in 0..self.authors {
                if chance.flips() {
                    calls.push(follow(self.reader(reader), self.author(author)));
                }
            }
        }
        if let Some(author) = self.noisy {
            let shout = Call::command(&AuthorId(author), &Publish { body: "Noise".to_owned() });
            calls.extend((0..ITEMS_MAX + 100).map(|_| shout.clone()));
        }
        calls
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        if client == self.clients {
            return self.newcomers.next(chance);
        }
        // Half of all changes concern one author and one reader, so that follows and mutes meet in every order.
        let (authors, readers) = if chance.flips() { (self.authors, self.readers) } else { (1, 1) };
        let author = self.author(chance.below(authors));
        let reader = self.reader(chance.below(readers));
        let call = match chance.below(14) {
            0..2 => {
                self.pending.begin(client, FeedAction::Follow);
                return Some(Call::command(&FollowerId(reader), &Follow { user: author }));
            }
            2..4 => Call::command(&FollowerId(reader), &Unfollow { user: author }),
            // Reading a page sends this command too.
            4 => Call::command(&FeedId(reader), &MeasureGaps {}),
            5..7 => bar(reader, author, chance),
            7 => {
                let deletion = self.delete(client, author, chance);
                return Some(deletion.unwrap_or_else(|| self.publish(client, author)));
            }
            8 | 9 => {
                let share = self.share(client, author, chance);
                return Some(share.unwrap_or_else(|| self.publish(client, author)));
            }
            _ => return Some(self.publish(client, author)),
        };
        self.pending.begin(client, FeedAction::Other);
        Some(call)
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        if client == self.clients {
            return self.newcomers.learn(done, &self.published);
        }
        let operation = self.pending.end(client);
        if let CallOutcome::Refusal(refusal) = done {
            let is_blocked = matches!(FollowError::decode(refusal), Ok(FollowError::Blocked));
            let is_follow = matches!(operation, FeedAction::Follow);
            holds(is_follow && is_blocked, || format!("{operation:?} is refused"))?;
        }
        let FeedAction::Publish(author) = operation else { return Ok(()) };
        if let Some(PublishedPost { post }) = done.reply() {
            self.published.entry(author).or_default().insert(post);
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let mut archives = BTreeMap::new();
        for number in 0..self.authors {
            let author = self.author(number);
            archives.insert(author, self.check_author(author, view).under(&author)?);
        }
        let mut brought = BTreeMap::new();
        for author in archives.keys() {
            brought.insert(*author, entries(*author, &archives, view).under(author)?);
        }
        for reader in self.everybody() {
            check_reader(reader, &brought, view).under(&reader)?;
        }
        Ok(())
    }
}
