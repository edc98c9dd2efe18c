//! Delivery checks: streams hold the acknowledged actions, and devices have received the streams.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actors::accounts::api::UserId;
use actors::feeds::api::FeedItem;
use actors::follows::api::FollowsEvent;
use actors::posts::api::PostChange;
use entity::{Data, Offset, Time};
use serde_json::{Value, json};
use workload::holds;

use super::actions::{ActionLog, FollowedChannel, LoggedPost};
use super::workload_state::SocketWorkload;
use crate::chance::Rng;
use crate::nodes::cluster::NodeWorld;

/// Greatest staleness of what is shown, by the clock of a slow node, with a margin.
const AGE_MAX: Duration = Duration::from_millis(1_050);

/// Items that are read at once.
const PAGE_ITEMS: usize = 1_000;

/// Most attempts to read a stream.
const ATTEMPTS_MAX: u32 = 50;

/// The contents of the streams once the cluster has settled.
#[derive(Debug, Default)]
pub struct FinalStreams {
    /// Each user's feed, in order.
    feeds: Vec<Vec<FeedItem>>,
    /// Each user's follows and unfollows, in order.
    follows: Vec<Vec<FollowsEvent>>,
    /// Each user's publications and deletions, in order.
    posts: Vec<Vec<PostChange>>,
}

/// The id of a post that was added or removed, and which of the two.
type PostStreamChange = (String, bool);

/// The post that each user publishes after the faults have ended.
pub fn final_post(user: usize) -> String {
    format!("the last words of {user}")
}

impl FinalStreams {
    /// Reads all streams.
    pub async fn read(sockets: &SocketWorkload, world: &NodeWorld) -> Result<Self, String> {
        let users: Vec<_> = sockets.action_log.borrow().users.iter().copied().flatten().collect();
        let mut truth = Self::default();
        for user in users {
            truth.feeds.push(read(world, FollowedChannel::Feed, user).await?);
            truth.follows.push(read(world, FollowedChannel::Follows, user).await?);
            truth.posts.push(read(world, FollowedChannel::Posts, user).await?);
        }
        Ok(truth)
    }

    /// How many items the channel has that the devices of a user follow.
    fn last(&self, user: usize, topic: FollowedChannel) -> u64 {
        let owner = topic.owner(user, self.feeds.len());
        let count = match topic {
            FollowedChannel::Feed => self.feeds[owner].len(),
            FollowedChannel::Follows => self.follows[owner].len(),
            FollowedChannel::Posts => self.posts[owner].len(),
        };
        count as u64
    }
}

async fn read<T: Data>(
    world: &NodeWorld,
    topic: FollowedChannel,
    user: UserId,
) -> Result<Vec<T>, String> {
    let stream = topic.stream(user);
    let mut chance = Rng::of(world.parts.plan.seed, "sockets: truth");
    let mut items: Vec<T> = Vec::new();
    let mut attempts = 0;
    while attempts < ATTEMPTS_MAX {
        attempts += 1;
        let client = world.any_client(&mut chance).ok_or("nobody is there")?;
        let from = Offset(items.len() as u64 + 1);
        let Ok(page) = client.follower().page(&stream, from, PAGE_ITEMS).await else { continue };
        for (offset, item) in page.items {
            holds(offset.0 == items.len() as u64 + 1, || format!("{offset:?} of {stream:?}"))?;
            items.push(T::decode(&item).map_err(|error| error.to_string())?);
            // Pages may be small.
            attempts = 0;
        }
        if items.len() as u64 == page.last.0 {
            return Ok(items);
        }
    }
    Err(format!("nobody reads out {stream:?}"))
}

/// Describes a device that has not received everything, if there is one.
pub fn behind(sockets: &SocketWorkload, truth: &FinalStreams) -> Option<String> {
    let seen = sockets.seen.borrow();
    for (number, user) in sockets.plan.devices.iter().enumerate() {
        for topic in FollowedChannel::ALL {
            let position = seen.get(&(number, topic)).and_then(|it| it.position.as_ref());
            let last = truth.last(*user, topic);
            if position.is_none_or(|it| it.offset != last) {
                return Some(format!("device {number} is at {position:?} of {last} of {topic:?}"));
            }
        }
    }
    None
}

/// Runs all delivery checks.
pub fn judge(sockets: &SocketWorkload, truth: &FinalStreams) -> Result<(), String> {
    let (action_log, seen) = (sockets.action_log.borrow(), sockets.seen.borrow());
    let court = DeliveryChecker { action_log: &action_log, truth, posts: by_id(&action_log)? };
    for (user, posts) in truth.posts[..action_log.users.len()].iter().enumerate() {
        court.feed(user).map_err(|what| format!("the feed of user {user}: {what}"))?;
        let changes = posts.iter().map(posted);
        court.whole(changes, user).map_err(|what| format!("posts of user {user}: {what}"))?;
    }
    behind(sockets, truth).map_or(Ok(()), Err)?;
    for ((number, topic), seen) in &*seen {
        let user = sockets.plan.devices[*number];
        let named = |what| format!("device {number} of user {user}, {topic:?}: {what}");
        for run in &seen.runs {
            court.run(user, *topic, run).map_err(named)?;
        }
        for look in &seen.looks {
            court.look(user, look).map_err(named)?;
        }
        if *topic == FollowedChannel::Feed {
            let last = seen.looks.last().ok_or_else(|| named("it has never looked".to_owned()))?;
            court.last_look(user, last).map_err(named)?;
        }
    }
    Ok(())
}

/// Posts by their ids. All have one: publishers retry until they get an answer.
fn by_id(action_log: &ActionLog) -> Result<BTreeMap<&str, (&str, &LoggedPost)>, String> {
    let mut posts = BTreeMap::new();
    for (body, post) in &action_log.posts {
        let id = post.id.as_deref().ok_or_else(|| format!("nobody was told of {body:?}"))?;
        let before = posts.insert(id, (&**body, post));
        holds(before.is_none(), || format!("two posts have the id {id}"))?;
    }
    Ok(posts)
}

/// Compares the acknowledged actions, the streams, and what devices have received.
struct DeliveryChecker<'a> {
    action_log: &'a ActionLog,
    truth: &'a FinalStreams,
    posts: BTreeMap<&'a str, (&'a str, &'a LoggedPost)>,
}

impl DeliveryChecker<'_> {
    /// Checks a feed: it holds the user's own posts and those of authors followed throughout, once and
    /// in the order of publishing, each withdrawal once behind its post, and the last post of every
    /// followed author.
    fn feed(&self, user: usize) -> Result<(), String> {
        let items = &self.truth.feeds[user];
        for author in 0..self.action_log.users.len() {
            if self.is_steady(user, author) {
                self.whole(items.iter().map(delivered), author)?;
            }
            let words = final_post(author);
            let is_last = |it: &&FeedItem| self.found(it).is_some_and(|(body, _)| body == words);
            let count = items.iter().filter(is_last).count();
            let expected = usize::from(self.follows(user, author));
            holds(count == expected, || format!("{words:?} came {count} times, not {expected}"))?;
        }
        Ok(())
    }

    /// Every post of an author comes once and in the order of publishing, and its end once, behind it.
    fn whole(
        &self,
        items: impl Iterator<Item = PostStreamChange>,
        author: usize,
    ) -> Result<(), String> {
        let (mut there, mut gone) = (BTreeSet::new(), BTreeSet::new());
        let mut orders: BTreeMap<usize, u64> = BTreeMap::new();
        for (id, is_gone) in items {
            let (body, post) = self.posts.get(&*id).ok_or_else(|| format!("what is {id}?"))?;
            if post.author != author {
                continue;
            }
            let is_new = if is_gone {
                there.contains(*body) && gone.insert(*body)
            } else {
                let (device, number) = post.order;
                let before = orders.insert(device, number).unwrap_or_default();
                holds(number > before, || format!("{body:?} follows number {before}"))?;
                there.insert(*body)
            };
            holds(is_new, || format!("{body:?} comes or goes twice, or goes before it comes"))?;
        }
        let own = self.action_log.posts.iter().filter(|(_, it)| it.author == author);
        for (body, post) in own {
            holds(there.contains(&**body), || format!("{body:?} has not come"))?;
            let is_gone = post.deleted_by.is_some();
            holds(is_gone == gone.contains(&**body), || {
                format!("{body:?} is deleted: {is_gone}, and that is not what is told")
            })?;
        }
        Ok(())
    }

    /// Items are those of the stream, each in its place, as they were to be shown at the time.
    fn run(
        &self,
        user: usize,
        topic: FollowedChannel,
        run: &ContiguousItems,
    ) -> Result<(), String> {
        for (offset, (asked, item)) in (run.from..).zip(&run.items) {
            let place = usize::try_from(offset).expect("a few");
            let is_right = match topic {
                FollowedChannel::Feed => {
                    let items = &self.truth.feeds[user];
                    items.get(place).is_some_and(|it| self.may_show(it, item, *asked))
                }
                FollowedChannel::Follows => {
                    let event = self.truth.follows[user].get(place);
                    event.is_some_and(|it| json!(it) == *item)
                }
                FollowedChannel::Posts => {
                    let owner = topic.owner(user, self.truth.posts.len());
                    let change = self.truth.posts[owner].get(place);
                    change.is_some_and(|it| self.may_report(it, item, *asked))
                }
            };
            holds(is_right, || format!("{item} came as number {}", offset + 1))?;
        }
        Ok(())
    }

    /// Whether an item of a feed may be shown like this.
    fn may_show(&self, item: &FeedItem, shown: &Value, asked: Option<Time>) -> bool {
        let (FeedItem::Post { author, post, .. }
        | FeedItem::Withdrawn { author, post }
        | FeedItem::Edited { author, post }) = item;
        let gone = json!({ "withdrawn": { "post": post, "author": author } });
        let Some((body, written)) = self.found(item) else { return false };
        match item {
            FeedItem::Withdrawn { .. } => *shown == gone,
            // These clients edit nothing.
            FeedItem::Edited { .. } => false,
            FeedItem::Post { .. } if *shown == gone => written.deleted_from.is_some(),
            FeedItem::Post { .. } => {
                may_be_there(written, asked) && self.is_shown(&shown["post"], body, written)
            }
        }
    }

    /// Whether a change of an author's posts may be shown like this.
    fn may_report(&self, change: &PostChange, shown: &Value, asked: Option<Time>) -> bool {
        let (id, is_gone) = posted(change);
        let gone = json!({ "withdrawn": { "post": id } });
        let Some((body, written)) = self.posts.get(&*id) else { return false };
        if is_gone || *shown == gone {
            return *shown == gone && (is_gone || written.deleted_from.is_some());
        }
        let view = &shown["post"];
        may_be_there(written, asked) && view["post"] == id && view["body"] == *body
    }

    /// Whether a post is shown as it was written.
    fn is_shown(&self, shown: &Value, body: &str, post: &LoggedPost) -> bool {
        let author = self.action_log.users[post.author].map(|it| it.to_string());
        shown["body"] == body
            && shown["post"].as_str() == post.id.as_deref()
            && shown["author"].as_str() == author.as_deref()
            && shown["handle"] == format!("user_{}", post.author)
    }

    /// Checks that a full read has everything that had reached the feed before, newest first. Posts in flight may be
    /// there as well.
    fn look(&self, user: usize, look: &FullRead) -> Result<(), String> {
        let mut found = Vec::new();
        for shown in look.items.iter().rev() {
            let id = shown["post"].as_str().unwrap_or_default();
            let (body, post) = self.posts.get(id).ok_or_else(|| format!("what is {shown}?"))?;
            holds(self.is_shown(shown, body, post), || format!("{shown} is not {body:?}"))?;
            let is_old = post.deleted_by.is_some_and(|by| look.at.since(by) > AGE_MAX);
            holds(!is_old, || format!("{shown} was deleted by {:?}", post.deleted_by))?;
            found.extend(self.is_sure(user, post).then_some(id));
        }
        let come = usize::try_from(look.offset).expect("a few");
        let there = self.truth.feeds[user].iter().take(come).filter_map(|it| {
            let FeedItem::Post { .. } = it else { return None };
            let (_, post) = self.found(it).filter(|(_, post)| self.is_sure(user, post))?;
            post.id.as_deref()
        });
        let missing: Vec<_> = there.filter(|it| !found.contains(it)).collect();
        let is_ordered = found.windows(2).all(|two| two[0] < two[1]);
        holds(is_ordered && missing.is_empty(), || format!("{found:?} was there, not {missing:?}"))
    }

    /// Whether a post must have reached the feed of a user, and cannot have left it.
    fn is_sure(&self, user: usize, post: &LoggedPost) -> bool {
        post.deleted_from.is_none() && self.is_steady(user, post.author)
    }

    /// When everything has settled, the feed has all posts of those who are followed, newest first.
    fn last_look(&self, user: usize, look: &FullRead) -> Result<(), String> {
        // Texts of ids sort as the ids do.
        let items = self.posts.iter().rev().filter_map(|(id, (_, post))| {
            let is_there = post.deleted_by.is_none() && self.follows(user, post.author);
            is_there.then_some(*id)
        });
        let (found, there): (Vec<_>, Vec<_>) =
            (look.items.iter().filter_map(|it| it["post"].as_str()).collect(), items.collect());
        holds(found == there, || format!("{found:?} is shown, and {there:?} is there"))
    }

    /// The post that an item is of.
    fn found(&self, item: &FeedItem) -> Option<(&str, &LoggedPost)> {
        let (FeedItem::Post { post, .. }
        | FeedItem::Withdrawn { post, .. }
        | FeedItem::Edited { post, .. }) = item;
        self.posts.get(&*post.to_string()).copied()
    }

    fn is_steady(&self, user: usize, author: usize) -> bool {
        user == author || self.action_log.steady.contains(&(user, author))
    }

    fn follows(&self, user: usize, author: usize) -> bool {
        user == author || self.action_log.follows.contains(&(user, author))
    }
}

/// A post that has come into a feed, or has left it.
fn delivered(item: &FeedItem) -> PostStreamChange {
    match item {
        FeedItem::Post { post, .. } | FeedItem::Edited { post, .. } => (post.to_string(), false),
        FeedItem::Withdrawn { post, .. } => (post.to_string(), true),
    }
}

/// A post that was published, or deleted.
fn posted(change: &PostChange) -> PostStreamChange {
    match change {
        PostChange::Published { post, .. } | PostChange::Edited { post, .. } => {
            (post.to_string(), false)
        }
        PostChange::Deleted { post } => (post.to_string(), true),
    }
}

/// Whether a post may be shown to a request sent at `asked`: answers are at most a second old.
fn may_be_there(post: &LoggedPost, asked: Option<Time>) -> bool {
    let deleted = post.deleted_by.zip(asked);
    deleted.is_none_or(|(by, asked)| asked.since(by) <= AGE_MAX)
}

// A device's view of a channel: consecutive items, or a reported gap followed by a full read.

/// A device's position in a channel.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DevicePosition {
    /// Epoch of the channel's history.
    pub epoch: String,
    /// The last item that it has.
    pub offset: u64,
}

/// A device's observations of a channel.
#[derive(Debug, Default)]
pub struct ChannelObservations {
    /// Its position; `None` before the first subscription.
    pub position: Option<DevicePosition>,
    /// Items without a gap among them.
    pub runs: Vec<ContiguousItems>,
    /// Full reads of the feed.
    pub looks: Vec<FullRead>,
    /// Whether it needs a full read, after a gap.
    pub needs_full_read: bool,
}

/// Items without a gap among them.
#[derive(Debug)]
pub struct ContiguousItems {
    /// The offset before the first of them.
    pub from: u64,
    /// In order, each with the time at which it was requested, unless it was pushed.
    pub items: Vec<(Option<Time>, Value)>,
}

/// A read of the whole feed, page by page.
#[derive(Debug)]
pub struct FullRead {
    /// The device's offset in the channel when the read began.
    pub offset: u64,
    /// When it began.
    pub at: Time,
    /// Newest first.
    pub items: Vec<Value>,
}

/// The state of a channel when a device subscribes.
#[derive(Clone, Copy, Debug)]
pub struct SubscriptionContext<'a> {
    /// The history that all channels belong to.
    pub epoch: &'a str,
    /// The last item that has committed.
    pub last: u64,
    /// Most items that a reconnecting client recovers.
    pub recovered_max: u64,
}

/// The node's reply to a subscription.
#[derive(Debug)]
pub struct DeviceSubscribeReply {
    /// When the request was sent.
    pub asked: Time,
    /// The position that the device sent, if any.
    pub since: Option<DevicePosition>,
    /// The position in the reply.
    pub position: DevicePosition,
    /// Whether the reply says that recovery was requested.
    pub was_recovering: bool,
    /// Whether the reply says that nothing was missed.
    pub is_recovered: bool,
    /// The missed items, each with its offset.
    pub missed: Vec<(u64, Value)>,
}

impl ChannelObservations {
    /// The device follows the channel from now on.
    ///
    /// # Errors
    ///
    /// Describes what is wrong with the reply.
    pub fn begin(
        &mut self,
        begun: DeviceSubscribeReply,
        known: SubscriptionContext<'_>,
    ) -> Result<(), String> {
        let DeviceSubscribeReply { asked, since, position, was_recovering, is_recovered, missed } =
            begun;
        holds(was_recovering == since.is_some(), || format!("{since:?} was not heard"))?;
        holds(position.epoch == known.epoch, || format!("{position:?} of {known:?}"))?;
        holds(position.offset <= known.last, || format!("{position:?} is ahead of {known:?}"))?;
        if !is_recovered {
            holds(missed.is_empty(), || "items came, and more may be missing".to_owned())?;
            if let Some(since) = since {
                let is_there = since.epoch == known.epoch && since.offset <= known.last;
                let is_reachable = is_there && known.last - since.offset <= known.recovered_max;
                holds(!is_reachable, || format!("{since:?} was not recovered although {known:?}"))?;
            }
            self.needs_full_read = true;
            self.runs.push(ContiguousItems { from: position.offset, items: Vec::new() });
            self.position = Some(position);
            return Ok(());
        }
        let since = since.ok_or("nothing was asked for, and recovered")?;
        // A connection that ends before the device has handled all items must not cost it any.
        holds(position == since, || format!("{position:?} is not where it was: {since:?}"))?;
        let is_ours = self.position.as_ref() == Some(&since);
        holds(is_ours, || format!("{since:?} was recovered, and never was"))?;
        let count = missed.len() as u64;
        holds(count <= known.recovered_max, || format!("{count} items came, in {known:?}"))?;
        for (offset, item) in missed {
            self.item(offset, item, Some(asked))?;
        }
        Ok(())
    }

    /// Records a pushed item. Fails if it is not the next one.
    pub fn pushed(&mut self, offset: u64, item: Value, last: u64) -> Result<(), String> {
        holds(offset <= last, || format!("{offset} came, and {last} is the last that committed"))?;
        self.item(offset, item, None)
    }

    fn item(&mut self, offset: u64, item: Value, asked: Option<Time>) -> Result<(), String> {
        let position = self.position.as_mut().ok_or("an item came before the beginning")?;
        let before = std::mem::replace(&mut position.offset, offset);
        holds(offset == before + 1, || format!("{offset} follows {before}"))?;
        let run = self.runs.last_mut().ok_or("an item came before the beginning")?;
        run.items.push((asked, item));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: SubscriptionContext<'_> =
        SubscriptionContext { epoch: "e", last: 9, recovered_max: 3 };

    fn at(offset: u64) -> DevicePosition {
        DevicePosition { epoch: "e".to_owned(), offset }
    }

    fn begun(since: Option<DevicePosition>, position: u64, missed: &[u64]) -> DeviceSubscribeReply {
        DeviceSubscribeReply {
            asked: Time(1),
            was_recovering: since.is_some(),
            is_recovered: since.is_some(),
            since,
            position: at(position),
            missed: missed.iter().map(|it| (*it, Value::Null)).collect(),
        }
    }

    /// A device that has items up to 6.
    fn seen() -> ChannelObservations {
        let mut seen = ChannelObservations::default();
        seen.begin(begun(None, 5, &[]), KNOWN).unwrap();
        seen.pushed(6, Value::Null, 6).unwrap();
        seen
    }

    #[test]
    fn only_what_is_whole_is_recovered() {
        let cases = [
            (begun(Some(at(6)), 6, &[7, 8, 9]), true),
            (begun(Some(at(6)), 6, &[]), true),
            (begun(Some(at(6)), 6, &[7, 9]), false),
            (begun(Some(at(6)), 6, &[8, 9]), false),
            (begun(Some(at(6)), 6, &[6, 7, 8, 9]), false),
            (begun(Some(at(6)), 9, &[7, 8, 9]), false),
            (begun(Some(at(5)), 5, &[6, 7, 8]), false),
            (DeviceSubscribeReply { is_recovered: true, ..begun(None, 6, &[]) }, false),
            (DeviceSubscribeReply { was_recovering: false, ..begun(Some(at(6)), 6, &[]) }, false),
            (begun(Some(at(6)), 6, &[7, 8, 9, 10]), false),
        ];
        for (number, (begun, expected)) in cases.into_iter().enumerate() {
            assert_eq!(seen().begin(begun, KNOWN).is_ok(), expected, "{number}");
        }
    }

    #[test]
    fn gaps_have_reasons() {
        let not = |since, missed: &[u64]| DeviceSubscribeReply {
            is_recovered: false,
            ..begun(since, 9, missed)
        };
        let other = DevicePosition { epoch: "f".to_owned(), offset: 6 };
        let cases = [
            (not(None, &[]), true),
            (not(Some(at(6)), &[]), false),
            (not(Some(at(5)), &[]), true),
            (not(Some(at(10)), &[]), true),
            (not(Some(other), &[]), true),
            (not(Some(at(5)), &[9]), false),
        ];
        for (number, (begun, expected)) in cases.into_iter().enumerate() {
            let mut seen = seen();
            assert_eq!(seen.begin(begun, KNOWN).is_ok(), expected, "{number}");
            assert!(!expected || seen.needs_full_read);
        }
    }

    #[test]
    fn items_come_once_and_in_order() {
        for (offset, last, expected) in [(7, 9, true), (6, 9, false), (8, 9, false), (7, 6, false)]
        {
            assert_eq!(seen().pushed(offset, Value::Null, last).is_ok(), expected, "{offset}");
        }
    }
}
