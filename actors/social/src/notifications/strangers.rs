//! Limits for strangers: accounts that the user neither follows nor has answered in chat.
//!
//! What strangers do has its own hourly budget in each lane and its own share of a full inbox, so it neither delays nor
//! displaces other notifications. The dispatcher keeps a copy of the user's follows to tell them apart.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use entity::{Context, Handle, Id, Never, Setting, Table, Time, data};

use crate::follows::api::{CopyFollows, FollowerId};
use crate::notifications::api::{ITEMS_MAX, InboxId, Line, NotificationId};
use crate::notifications::dispatcher::{Cx, Dispatcher};
use crate::notifications::inbox::{Inbox, Items, Places};
use crate::notifications::item::Item;
use crate::notifications::lanes::{DeliveryLane, HOUR};

/// Notifications that one stranger keeps in a full inbox. Above that, the oldest of them falls out first.
pub const STRANGER_ITEMS_MAX: usize = 20;

/// Notifications that all strangers together keep in a full inbox. Above that, the oldest of them falls out first.
pub const STRANGERS_ITEMS_MAX: usize = ITEMS_MAX / 2;

/// Declares the hourly limit of a lane for all strangers together.
macro_rules! hourly_limits {
    ($($(#[$doc:meta])+ $setting:ident $name:literal = $default:literal;)+) => { $(
        $(#[$doc])+
        #[derive(Debug)]
        pub enum $setting {}

        impl Setting for $setting {
            const NAME: &'static str = $name;
            const DEFAULT: u64 = $default;
            const MIN: u64 = 1;
            // The row of a budget names the stranger of each message.
            const MAX: u64 = 1_000;
        }
    )+ };
}

hourly_limits! {
    /// Messages to the devices of a user that strangers cause within an hour.
    StrangerPushes "notifications.stranger_pushes_per_hour" = 20;
    /// Mails to a user that strangers cause within an hour.
    StrangerMails "notifications.stranger_mails_per_hour" = 5;
    /// Text messages to a user that strangers cause within an hour.
    StrangerTexts "notifications.stranger_texts_per_hour" = 3;
}

/// Tells a dispatcher that its user follows some users or has answered them in chat, or has ceased to follow them.
#[data]
pub struct NoteFollows {
    /// Whom, at most 1,000.
    pub users: Vec<UserId>,
    /// Whether they are followed from now on.
    pub is_followed: bool,
}

/// Tells an inbox that a notification is by a followed user, and does not count among those of strangers.
#[data]
pub struct KeepNotification {
    /// Which one.
    pub notification: NotificationId,
}

/// Whom the user follows or has answered. The user's own id is in it once the follows from before this table were asked for.
pub enum FollowedUsers {}

impl Table for FollowedUsers {
    const NAME: &'static str = "followed_users";
    const TAG: u8 = 7;
    type Key = UserId;
    type Row = ();
}

/// What strangers have had sent, by the number of the lane.
pub enum StrangerBudgets {}

impl Table for StrangerBudgets {
    const NAME: &'static str = "stranger_budgets";
    const TAG: u8 = 8;
    type Key = u8;
    type Row = StrangerBudget;
}

/// The messages that a lane has sent for strangers within an hour.
#[data]
#[derive(Default)]
pub struct StrangerBudget {
    /// When the hour began.
    hour: Time,
    /// The stranger of each message: at most the hourly limit of the lane.
    senders: Vec<UserId>,
}

/// The places of notifications that only strangers have caused, with the stranger if it is one alone.
pub enum StrangerItems {}

impl Table for StrangerItems {
    const NAME: &'static str = "stranger_items";
    const TAG: u8 = 9;
    type Key = Id;
    type Row = StrangerItem;
}

/// A notification of strangers.
#[data]
#[derive(Copy)]
pub struct StrangerItem {
    /// Its only actor. A group of several is charged to none of them.
    actor: Option<UserId>,
}

impl Handle<NoteFollows> for Dispatcher {
    fn handle(&mut self, note: NoteFollows, cx: &mut Cx<'_>) -> Result<(), Never> {
        for user in &note.users {
            if note.is_followed {
                cx.put::<FollowedUsers>(user, &());
            } else {
                cx.remove::<FollowedUsers>(user);
            }
        }
        Ok(())
    }
}

impl Handle<KeepNotification> for Inbox {
    fn handle(&mut self, keep: KeepNotification, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if let Some(place) = cx.get::<Places>(&keep.notification) {
            unmark(place, cx);
        }
        Ok(())
    }
}

/// The latest actor of a notification, if that is a stranger.
pub(super) fn stranger(line: &Line, cx: &Cx<'_>) -> Option<UserId> {
    line.actors.first().copied().filter(|it| cx.get::<FollowedUsers>(it).is_none())
}

/// Tells the inbox when a new notification is by a followed user. The first one has all follows copied.
pub(super) fn classify(line: &Line, cx: &mut Cx<'_>) {
    if line.actors.is_empty() {
        return;
    }
    let user = cx.key().0;
    if stranger(line, cx).is_none() {
        cx.send(&InboxId(user), &KeepNotification { notification: line.notification });
    } else if cx.get::<FollowedUsers>(&user).is_none() {
        cx.put::<FollowedUsers>(&user, &());
        cx.send(&FollowerId(user), &CopyFollows { after: None });
    }
}

/// Until when a lane sends nothing for a stranger: all of them have its hourly limit together, and each half of it.
pub(super) fn spent_until(lane: DeliveryLane, stranger: UserId, cx: &Cx<'_>) -> Option<Time> {
    let StrangerBudget { hour, senders } = cx.get::<StrangerBudgets>(&lane.number())?;
    let limit = match lane {
        DeliveryLane::Push => cx.setting::<StrangerPushes>(),
        DeliveryLane::Mail => cx.setting::<StrangerMails>(),
        DeliveryLane::Sms => cx.setting::<StrangerTexts>(),
        DeliveryLane::Digest => return None,
    };
    let own = senders.iter().filter(|it| **it == stranger).count();
    (senders.len() as u64 >= limit || own as u64 >= limit.div_ceil(2)).then(|| hour + HOUR)
}

/// Counts a message that a lane has sent for a stranger.
pub(super) fn spend(lane: DeliveryLane, stranger: UserId, cx: &mut Cx<'_>) {
    let now = cx.now();
    let running = cx.get::<StrangerBudgets>(&lane.number()).filter(|it| now < it.hour + HOUR);
    let mut budget = running.unwrap_or(StrangerBudget { hour: now, senders: Vec::new() });
    budget.senders.push(stranger);
    cx.put::<StrangerBudgets>(&lane.number(), &budget);
}

/// Counts a notification with actors among those of strangers, until the dispatcher says otherwise.
pub(super) fn mark(place: Id, item: &Item, cx: &mut Context<'_, Inbox>) {
    let actor = match item.line().actors[..] {
        [] => return,
        [only] => Some(only),
        _ => None,
    };
    cx.put::<StrangerItems>(&place, &StrangerItem { actor });
}

/// No longer counts a notification among those of strangers.
pub(super) fn unmark(place: Id, cx: &mut Context<'_, Inbox>) {
    if cx.get::<StrangerItems>(&place).is_some() {
        cx.remove::<StrangerItems>(&place);
    }
}

/// The notification that falls out of a full inbox: the oldest of the stranger who has most, or of all strangers, if
/// they are above their share; else the oldest of all.
pub(super) fn displaced(cx: &mut Context<'_, Inbox>) -> Option<(Id, Item)> {
    let rows = cx.scan_all::<StrangerItems>(ITEMS_MAX + 1);
    let mut by_actor = BTreeMap::<UserId, (usize, Id)>::new();
    for (place, actor) in rows.iter().filter_map(|(place, it)| Some((*place, it.actor?))) {
        by_actor.entry(actor).or_insert((0, place)).0 += 1;
    }
    let of_one = by_actor.into_values().max().filter(|(count, _)| *count > STRANGER_ITEMS_MAX);
    let of_all = rows.first().filter(|_| rows.len() > STRANGERS_ITEMS_MAX).map(|it| it.0);
    if let Some(place) = of_one.map(|it| it.1).or(of_all) {
        match cx.get::<Items>(&place) {
            Some(item) => return Some((place, item)),
            // Older data has marks of notifications that are gone.
            None => unmark(place, cx),
        }
    }
    cx.scan_all::<Items>(1).pop()
}
