//! Presence set: the subscribers of one channel. Each node holds its entries under one lease, so renewing them is one
//! command, and those of a dead node expire together.

use std::time::Duration;

use entity::limits::SCAN_ROWS_MAX;
use entity::registry::{Items, Rows};
use entity::{Answer, Context, Entity, Handle, Id, Never, Stream, Table, Time, data};

use crate::realtime::api::{
    CHANGES_MAX, ClientInfo, CountPresence, ExpireLease, JoinOrLeave, LeaseError, PAGE_ENTRIES_MAX,
    PagePresence, PresenceEntry, PresencePage, PresenceSets, PresenceStats, REDELIVERY,
    SweepChanges, UpdatePresence,
};

/// A channel with its subscribers.
#[data]
#[derive(Default)]
pub struct PresenceSet {
    stats: PresenceStats,
    /// When a subscriber has left last.
    left_at: Time,
}

impl Entity for PresenceSet {
    type Kind = PresenceSets;
    type Tables = (Rows<Leases>, Rows<Entries>, Rows<Users>, Items<PresenceChanges>);
}

/// The leases of nodes.
pub enum Leases {}

impl Table for Leases {
    const NAME: &'static str = "leases";
    const TAG: u8 = 1;
    type Key = Id;
    type Row = Lease;
}

/// The lease of a node.
#[data]
pub struct Lease {
    /// Of its last update.
    sequence: u64,
    until: Time,
}

/// The subscribers, by lease and number.
pub enum Entries {}

impl Table for Entries {
    const NAME: &'static str = "entries";
    const TAG: u8 = 2;
    type Key = (Id, u64);
    type Row = ClientInfo;
}

/// The users among the subscribers.
pub enum Users {}

impl Table for Users {
    const NAME: &'static str = "users";
    const TAG: u8 = 3;
    type Key = String;
    type Row = UserCount;
}

/// How often a user is subscribed.
#[data]
pub struct UserCount {
    clients: u32,
}

/// The latest joins and leaves.
pub enum PresenceChanges {}

impl Stream for PresenceChanges {
    const NAME: &'static str = "changes";
    const TAG: u8 = 4;
    const ITEMS_MAX: u64 = SCAN_ROWS_MAX as u64;
    type Item = JoinOrLeave;
}

impl Handle<UpdatePresence> for PresenceSet {
    fn handle(
        &mut self,
        update: UpdatePresence,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), LeaseError> {
        let UpdatePresence { lease, sequence, ttl_seconds, left, joined } = update;
        let until = cx.now() + Duration::from_secs(ttl_seconds.into());
        match cx.get::<Leases>(&lease) {
            Some(held) if held.until <= cx.now() => return Err(LeaseError::Expired),
            Some(held) if sequence <= held.sequence => return Ok(()),
            Some(held) if sequence == held.sequence + 1 => {}
            None if sequence == 1 => cx.wake_at(until, &ExpireLease { lease }),
            // A gap: a late repeat of the first update has begun an expired lease again.
            Some(_) | None => return Err(LeaseError::Expired),
        }

        cx.put::<Leases>(&lease, &Lease { sequence, until });
        for number in left {
            self.leave(&(lease, number), cx);
        }
        for PresenceEntry { number, info } in joined {
            self.join(&(lease, number), info, cx);
        }
        Ok(())
    }
}

impl Handle<ExpireLease> for PresenceSet {
    fn handle(&mut self, expire: ExpireLease, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Some(Lease { until, .. }) = cx.get::<Leases>(&expire.lease) else { return Ok(()) };
        if cx.now() < until {
            cx.wake_at(until, &expire);
            return Ok(());
        }

        let mut entries = cx.scan::<Entries>(&(expire.lease, 0), CHANGES_MAX);
        entries.retain(|((lease, _), _)| *lease == expire.lease);
        for (key, _) in &entries {
            self.leave(key, cx);
        }

        if entries.len() == CHANGES_MAX {
            cx.wake_at(cx.now(), &expire);
        } else {
            cx.remove::<Leases>(&expire.lease);
            cx.wake_at(cx.now() + REDELIVERY, &SweepChanges {});
        }
        Ok(())
    }
}

impl Handle<SweepChanges> for PresenceSet {
    fn handle(&mut self, _: SweepChanges, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if self.stats.num_clients == 0 && self.left_at + REDELIVERY <= cx.now() {
            cx.forget::<PresenceChanges>(SCAN_ROWS_MAX);
            *self = Self::default();
        }
        Ok(())
    }
}

impl Answer<CountPresence> for PresenceSet {
    fn answer(&self, _: CountPresence, _: &Context<'_, Self>) -> Result<PresenceStats, Never> {
        Ok(self.stats)
    }
}

impl Answer<PagePresence> for PresenceSet {
    fn answer(&self, from: PagePresence, view: &Context<'_, Self>) -> Result<PresencePage, Never> {
        let mut rows =
            view.scan::<Entries>(&(from.lease, from.number), PAGE_ENTRIES_MAX + 1).into_iter();
        let clients = rows.by_ref().take(PAGE_ENTRIES_MAX).map(|(_, info)| info).collect();
        let next = rows.next().map(|((lease, number), _)| PagePresence { lease, number });
        Ok(PresencePage { clients, next })
    }
}

impl PresenceSet {
    fn join(&mut self, key: &(Id, u64), info: ClientInfo, cx: &mut Context<'_, Self>) {
        let clients = cx.get::<Users>(&info.user).map_or(0, |it| it.clients) + 1;
        self.stats.num_clients += 1;
        self.stats.num_users += u32::from(clients == 1);
        cx.put::<Users>(&info.user, &UserCount { clients });
        cx.put::<Entries>(key, &info);
        cx.append::<PresenceChanges>(&JoinOrLeave::Join(info));
    }

    fn leave(&mut self, key: &(Id, u64), cx: &mut Context<'_, Self>) {
        let Some(info) = cx.get::<Entries>(key) else { return };
        let clients = cx.get::<Users>(&info.user).expect("counted when it joined").clients - 1;
        self.stats.num_clients -= 1;
        self.left_at = cx.now();
        if clients == 0 {
            self.stats.num_users -= 1;
            cx.remove::<Users>(&info.user);
        } else {
            cx.put::<Users>(&info.user, &UserCount { clients });
        }
        cx.remove::<Entries>(key);
        cx.append::<PresenceChanges>(&JoinOrLeave::Leave(info));
    }
}
