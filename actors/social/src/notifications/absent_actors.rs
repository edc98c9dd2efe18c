//! Notifications by suspended and deleted accounts are left out when they are read, so they come back as they were.
//!
//! A large group only counts its oldest actors, so their services report a suspension with [`MarkActor`].

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{Profile, UserId};
use entity::operation::ASKED_MAX;
use entity::{Answer, Context, Entity, Handle, Id, Never, Operating, Stop, data};

use crate::notifications::api::{
    FoundLine, ITEMS_MAX, InboxCounts, InboxId, Notice, NotificationId, Withdraw,
};
use crate::notifications::delivery::NAMED_MAX;
use crate::notifications::hidden_actors::is_hidden;
use crate::notifications::inbox::{Inbox, Items, Keys, ToldKey, find};
use crate::notifications::item::{Item, key_of};
use crate::notifications::names::digest;

/// Most actors that are checked at once. It covers a page of 30 full groups.
const CHECKED_MAX: usize = 2 * ASKED_MAX;

/// Asks for the actors of some notifications, and of all that are unread.
#[data]
pub struct ListActors {
    /// Which ones, at most 100.
    pub notifications: Vec<NotificationId>,
}

/// The actors of notifications.
#[data]
pub struct ActorLists {
    /// Those that were asked for come first. At most [`ITEMS_MAX`].
    items: Vec<ActorList>,
}

/// The actors of one notification.
#[data]
pub struct ActorList {
    notification: NotificationId,
    place: Id,
    /// The latest first, at most 64.
    actors: Vec<UserId>,
    is_read: bool,
    is_seen: bool,
}

/// Leaves a suspended actor out of a group that only counts them, or counts them again. A repeat changes nothing.
#[data(release = 5)]
pub struct MarkActor {
    /// Names what the actor has done.
    pub notice: Withdraw,
    /// Whether the suspension begins.
    pub is_suspended: bool,
}

/// Reports to the inbox of `reader` that the actor of a notice is suspended, or no longer is.
pub fn mark_actor<E: Entity>(
    reader: UserId,
    notice: Notice,
    is_suspended: bool,
    cx: &mut Context<'_, E>,
) {
    cx.send(&InboxId(reader), &MarkActor { notice: notice.withdrawn(), is_suspended });
}

impl Handle<MarkActor> for Inbox {
    fn handle(&mut self, mark: MarkActor, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let MarkActor { notice, is_suspended } = mark;
        let told = cx.get::<Keys>(&key_of(&notice.category, &notice.key));
        let found = find(NotificationId::of(&notice.category, &notice.group), cx);
        let (Some(told), Some((place, item)), Some(actor)) = (told, found, notice.actor) else {
            return Ok(());
        };
        if told.number < item.from
            || told.is_withdrawn
            || is_hidden(actor, cx)
            || is_uncounted(actor, &item, cx) == is_suspended
        {
            return Ok(());
        }
        let Some(item) = item.recounted(actor, is_suspended) else { return Ok(()) };

        let key = suspension_key(actor, &item);
        let number = self.remember(key, cx.get::<Keys>(&key), cx);
        cx.put::<Keys>(&key, &ToldKey { number, is_withdrawn: !is_suspended });
        cx.put::<Items>(&place, &item);
        Ok(())
    }
}

/// Whether a group has ceased to count an actor, because of a suspension.
pub(super) fn is_uncounted(actor: UserId, item: &Item, cx: &Context<'_, Inbox>) -> bool {
    let mark = cx.get::<Keys>(&suspension_key(actor, item));
    mark.is_some_and(|it| !it.is_withdrawn && it.number >= item.from)
}

/// A suspension is remembered like a notice, once for all notices of its actor in a group.
fn suspension_key(actor: UserId, item: &Item) -> Id {
    digest(&["suspended", &item.notification.to_string(), &actor.to_string()])
}

impl Answer<ListActors> for Inbox {
    fn answer(&self, asked: ListActors, cx: &Context<'_, Self>) -> Result<ActorLists, Never> {
        let wanted = BTreeSet::from_iter(asked.notifications);
        let mut unread = cx.scan::<Items>(&self.read_until, ITEMS_MAX);
        unread.retain(|(_, it)| !it.is_read && !wanted.contains(&it.notification));
        let rows = wanted.iter().filter_map(|it| find(*it, cx)).chain(unread);
        let items = rows.map(|(place, item)| {
            let (is_read, is_seen) = (self.is_read(place, &item), self.is_seen(place, &item));
            let (notification, actors) = (item.notification, item.actors());
            ActorList { notification, place, actors, is_read, is_seen }
        });
        Ok(ActorLists { items: items.collect() })
    }
}

/// Which actors of the caller's notifications have no profile.
pub(super) struct Absences {
    lists: BTreeMap<NotificationId, ActorList>,
    absent: BTreeSet<UserId>,
}

impl Absences {
    /// Checks some notifications and all unread ones. It finds none if the inbox does not answer.
    pub(super) fn of(found: &[FoundLine], cx: &mut Operating<'_>) -> Result<Self, Stop> {
        let notifications = found.iter().map(|it| it.listed.line.notification).collect();
        let question = (InboxId(UserId(cx.account()?)), ListActors { notifications });
        let answer = cx.ask_reachable([question])?.pop().flatten();
        let lists = answer.map_or_else(Vec::new, |Ok(it)| it.items);
        // One actor with a profile keeps a notification, so mostly the latest one decides.
        let named = found.iter().flat_map(|it| &it.listed.line.actors);
        let latest = lists.iter().filter_map(|it| it.actors.first());
        let mut absent = without_profile(named.chain(latest), cx)?;
        let affected = lists.iter().filter(|it| it.actors.iter().any(|user| absent.contains(user)));
        // Groups that are shown also count their unnamed actors.
        let large = lists.iter().take(found.len()).filter(|it| it.actors.len() > NAMED_MAX);
        let more = without_profile(affected.chain(large).flat_map(|it| &it.actors), cx)?;
        absent.extend(more);
        Ok(Self { lists: lists.into_iter().map(|it| (it.notification, it)).collect(), absent })
    }

    /// A notification without its absent actors. `None` if it has no others.
    pub(super) fn apply(&self, mut found: FoundLine) -> Option<FoundLine> {
        let line = &mut found.listed.line;
        let is_absent = |it: &UserId| self.absent.contains(it);
        let list = self.lists.get(&line.notification).filter(|it| it.actors.iter().any(is_absent));
        let Some(list) = list else { return Some(found) };
        let mut left: Vec<_> = list.actors.iter().copied().filter(|it| !is_absent(it)).collect();
        if line.actors.first() != Some(left.first()?) {
            (line.excerpt, line.link) = (String::new(), None);
        }
        let unnamed = |all: &[UserId]| all.iter().skip(NAMED_MAX).map(|_| 1).sum::<u32>();
        line.others = (line.others + unnamed(&left)).saturating_sub(unnamed(&list.actors));
        left.truncate(NAMED_MAX);
        line.actors = left;
        Some(found)
    }

    /// The counts without the notifications of absent actors, if there are such.
    pub(super) fn counts(&self) -> Option<InboxCounts> {
        let (mut counts, mut has_hidden) = (InboxCounts::default(), false);
        for list in self.lists.values().filter(|it| !it.is_read) {
            if !list.actors.is_empty() && list.actors.iter().all(|it| self.absent.contains(it)) {
                has_hidden = true;
            } else {
                counts.unread += 1;
                counts.unseen += u32::from(!list.is_seen);
            }
        }
        has_hidden.then_some(counts)
    }

    /// The cursor of the page behind a notification.
    pub(super) fn place(&self, found: &FoundLine) -> Option<Id> {
        self.lists.get(&found.listed.line.notification).map(|it| it.place)
    }
}

/// Checks the first [`CHECKED_MAX`] distinct users, through the read cache.
fn without_profile<'a>(
    users: impl Iterator<Item = &'a UserId>,
    cx: &mut Operating<'_>,
) -> Result<BTreeSet<UserId>, Stop> {
    let mut distinct = BTreeSet::new();
    let users: Vec<_> =
        users.copied().filter(|it| distinct.insert(*it)).take(CHECKED_MAX).collect();
    let mut profiles = Vec::new();
    for batch in users.chunks(ASKED_MAX) {
        profiles.extend(cx.ask_many_recent(batch.iter().map(|it| (*it, Profile {})))?);
    }
    Ok(users.into_iter().zip(profiles).filter(|it| it.1.is_err()).map(|it| it.0).collect())
}
