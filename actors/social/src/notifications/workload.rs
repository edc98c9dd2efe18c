//! Simulation workload: services that notify users, again and again under the same keys, while users read. Counts equal
//! items, and each key is shown and enqueued once.

use std::collections::BTreeMap;

use base::accounts::api::{TokenSecret, UserId};
use base::jobs::api::ReadPartition;
use base::page::PageLimit;
use entity::Id;
use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::notifications::access_workload::QuotesWorkload;
use crate::notifications::address::{Address, Channel};
use crate::notifications::dispatcher::ListDeliveries;
use crate::notifications::inbox::{
    ArchiveNotification, ListNotifications, ListedNotification, MarkRead, MarkSeen, Notify,
};
use crate::notifications::targets::AddTarget;
use crate::notifications::types::{Category, DispatcherId, InboxId, Notice, NotificationId};

/// The first user of this workload.
const USERS_FROM: u128 = 8_000_000;

/// Keys of each user: fewer than a device gets within an hour, so that nothing is gathered.
const KEYS: u64 = 18;

/// The category of the notices. No service has it.
const CATEGORY: &str = "simulated";

/// The workload of notifications: this one, or that of their texts.
pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let notifying = NotificationsWorkload {
        clients: chance.within(1..=8).try_into().expect("a few"),
        users: chance.within(1..=5),
        pending: PendingOperations::default(),
        notified: BTreeMap::new(),
        archived: BTreeMap::new(),
    };
    if chance.flips() {
        return Box::new(QuotesWorkload::new(chance));
    }
    Box::new(notifying)
}

/// A user, and the number of a key.
type UserNoticeKey = (UserId, u64);

#[derive(Clone, Copy, Debug)]
enum InboxAction {
    Notify(UserNoticeKey),
    Read,
    Archive(UserNoticeKey),
}

#[derive(Debug)]
struct NotificationsWorkload {
    clients: usize,
    users: u64,
    pending: PendingOperations<InboxAction>,
    /// The best that is known of all attempts with a key.
    notified: BTreeMap<UserNoticeKey, OperationFate>,
    archived: BTreeMap<UserNoticeKey, OperationFate>,
}

/// Half of the keys are lines of their own, the other half are in one group, each with another actor.
fn notice(key: u64) -> Notice {
    let notice = Notice::new(CATEGORY, key.to_string());
    let actor = Some(UserId(Id(u128::from(key) + 1)));
    let group = if key.is_multiple_of(2) { key.to_string() } else { "group".to_owned() };
    Notice { group, actor, ..notice }
}

fn line(key: u64) -> NotificationId {
    NotificationId::of(&Category::new(CATEGORY), &notice(key).group)
}

impl NotificationsWorkload {
    fn user(&self, number: u64) -> UserId {
        debug_assert!(number < self.users, "one of the users");
        UserId(Id(USERS_FROM + u128::from(number)))
    }

    fn check_user(&self, user: UserId, view: &mut SettledWorld<'_>) -> Result<u64, String> {
        let (mut lines, mut cursor) = (BTreeMap::new(), None);
        let counts = loop {
            let limit = PageLimit::try_from(7).map_err(|error| error.to_string())?;
            let page = view.ask(&InboxId(user), &ListNotifications { cursor, limit })?;
            for listed in page.items {
                let id = listed.line.notification;
                holds(lines.insert(id, listed).is_none(), || format!("{id} is there twice"))?;
            }
            cursor = page.next;
            if cursor.is_none() {
                break page.counts;
            }
        };
        let count = |is: fn(&&ListedNotification) -> bool| lines.values().filter(is).count();
        let expected = (count(|it| !it.is_read), count(|it| !it.is_seen));
        holds((counts.unread as usize, counts.unseen as usize) == expected, || {
            format!("{user} has {counts:?}, and {expected:?} are there")
        })?;
        self.check_lines(user, &lines)?;
        self.check_deliveries(user, view)
    }

    /// Each key is shown, unless it was archived. The group is never read, so it names everyone.
    fn check_lines(
        &self,
        user: UserId,
        lines: &BTreeMap<NotificationId, ListedNotification>,
    ) -> Result<(), String> {
        let (mut least, mut most) = (0, 0);
        for ((_, key), fate) in self.notified.iter().filter(|((it, _), _)| *it == user) {
            if !key.is_multiple_of(2) {
                least += usize::from(*fate == OperationFate::Done);
                most += 1;
                continue;
            }
            let is_there = lines.contains_key(&line(*key));
            let archived = self.archived.get(&(user, *key));
            let is_right = match archived {
                Some(OperationFate::Done) => !is_there,
                Some(OperationFate::Refused | OperationFate::Unknown) => true,
                None => fate.allows(is_there.into()),
            };
            holds(is_right, || format!("{key} of {user} is {fate:?}, {archived:?}: {is_there}"))?;
        }
        let group = lines.get(&line(1)).map(|it| it.line.actors.len() + it.line.others as usize);
        holds((least..=most).contains(&group.unwrap_or_default()), || {
            format!("the group of {user} has {group:?} actors, and {least} to {most} did it")
        })
    }

    /// Checks that each key was enqueued once. Returns the number of jobs.
    fn check_deliveries(&self, user: UserId, view: &mut SettledWorld<'_>) -> Result<u64, String> {
        let deliveries = view.ask(&DispatcherId(user), &ListDeliveries {})?.items;
        let mut sent = BTreeMap::<NotificationId, u64>::new();
        for notification in deliveries.iter().flat_map(|it| &it.notifications) {
            *sent.entry(*notification).or_default() += 1;
        }
        let (mut least, mut most) = (0, 0);
        for ((_, key), fate) in self.notified.iter().filter(|((it, _), _)| *it == user) {
            let count = sent.get(&line(*key)).copied().unwrap_or_default();
            if key.is_multiple_of(2) {
                holds(fate.allows(count), || {
                    format!("{key} of {user} is {fate:?}, and was enqueued {count} times")
                })?;
            } else {
                least += u64::from(*fate == OperationFate::Done);
                most += 1;
            }
        }
        let count = sent.get(&line(1)).copied().unwrap_or_default();
        holds((least..=most).contains(&count), || {
            format!("the group of {user} was enqueued {count} times, and told {least} to {most}")
        })?;
        Ok(deliveries.len() as u64)
    }
}

impl Workload for NotificationsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn ground(&mut self, _: &mut Rng) -> Vec<Call> {
        let device = |number| {
            let user = self.user(number);
            let address = Address::Fcm { token: user.to_string() };
            let add = AddTarget { address, label: String::new(), secret: TokenSecret([0; 32]) };
            Call::command(&DispatcherId(user), &add)
        };
        (0..self.users).map(device).collect()
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let user = self.user(chance.below(self.users));
        let inbox = InboxId(user);
        let own = self.notified.iter().filter(|((it, key), fate)| {
            *it == user && key.is_multiple_of(2) && **fate == OperationFate::Done
        });
        let known: Vec<u64> = own.map(|((_, key), _)| *key).collect();
        if known.is_empty() || chance.hits(Probability(600_000)) {
            let key = chance.below(KEYS);
            self.notified.entry((user, key)).or_insert(OperationFate::Unknown);
            self.pending.begin(client, InboxAction::Notify((user, key)));
            return Some(Call::command(&inbox, &Notify { notice: notice(key) }));
        }
        let key = *chance.pick(&known);
        let notification = line(key);
        if chance.hits(Probability(200_000)) {
            self.archived.entry((user, key)).or_insert(OperationFate::Unknown);
            self.pending.begin(client, InboxAction::Archive((user, key)));
            return Some(Call::command(&inbox, &ArchiveNotification { notification }));
        }
        self.pending.begin(client, InboxAction::Read);
        Some(if chance.flips() {
            Call::command(&inbox, &MarkRead { notification })
        } else {
            Call::command(&inbox, &MarkSeen { until: notification })
        })
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let fate = OperationFate::of(done);
        match self.pending.end(client) {
            InboxAction::Notify(told) => {
                holds(fate != OperationFate::Refused, || format!("{told:?} is refused"))?;
                if fate == OperationFate::Done {
                    self.notified.insert(told, fate);
                }
            }
            InboxAction::Archive(told) => {
                // Refused if another client has archived it already.
                if fate != OperationFate::Unknown {
                    self.archived.insert(told, OperationFate::Done);
                }
            }
            InboxAction::Read => {}
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let mut deliveries = 0;
        for number in 0..self.users {
            let user = self.user(number);
            deliveries += self.check_user(user, view).under(&user)?;
        }
        let mut jobs = 0;
        for partition in Channel::Fcm.queue().partitions() {
            let found = view.ask_or_refusal(&partition, &ReadPartition {})?;
            jobs += found.map_or(0, |it| it.counts.ready);
        }
        holds(jobs == deliveries, || format!("{jobs} jobs for {deliveries} deliveries"))?;
        Ok(())
    }
}
