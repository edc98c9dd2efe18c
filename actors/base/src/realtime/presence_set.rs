//! Presence set: the subscribers of one channel. Each node holds its entries under one lease, so renewing them is one
//! command, and those of a dead node expire together.

use std::time::Duration;

use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;

use crate::realtime::types::{
    CHANGES_MAX, ChannelName, ClientInfo, ExpireLease, JoinOrLeave, LeaseError, PAGE_ENTRIES_MAX,
    PagePresence, PresenceEntry, PresencePage, PresenceStats, REDELIVERY,
};

#[data]
#[derive(Default)]
pub struct PresenceSet {
    stats: PresenceStats,
    /// When a subscriber has left last.
    left_at: Time,
}

tables! {
    /// The leases of nodes.
    1: pub Leases "leases": Id => PresenceLease;
    /// The subscribers, by lease and number.
    2: pub Entries "entries": (Id, u64) => ClientInfo;
    /// The users among the subscribers.
    3: pub Users "users": String => UserCount;
}

#[data]
pub struct PresenceLease {
    /// The sequence number of its last update.
    sequence: u64,
    until: Time,
}

/// How often a user is subscribed.
#[data]
pub struct UserCount {
    clients: u32,
}

streams! {
    /// The latest joins and leaves.
    4: pub PresenceChanges "changes": [JoinOrLeave; SCAN_ROWS_MAX as u64];
}

#[actor(
    "realtime.presence", key = ChannelName, tables(Leases, Entries, Users), streams(PresenceChanges)
)]
impl PresenceSet {
    /// Begins or renews the lease of a node, and changes its entries. A repeat changes nothing.
    #[command(1)]
    fn update_presence(
        &mut self,
        cx: &mut Context,
        lease: Id,
        /// Counts the updates of the lease from 1, without gaps.
        sequence: u64,
        /// How long the entries last without another update.
        ttl_seconds: u32,
        /// Numbers of entries that are removed, at most [`CHANGES_MAX`].
        left: Vec<u64>,
        /// New entries, at most [`CHANGES_MAX`].
        joined: Vec<PresenceEntry>,
    ) -> Result<(), LeaseError> {
        let until = cx.now() + Duration::from_secs(ttl_seconds.into());
        match cx.get::<Leases>(&lease) {
            Some(held) if held.until <= cx.now() => return Err(LeaseError::Expired),
            Some(held) if sequence <= held.sequence => return Ok(()),
            Some(held) if sequence == held.sequence + 1 => {}
            None if sequence == 1 => cx.wake_at(until, &ExpireLease { lease }),
            // A gap: a late repeat of the first update has begun an expired lease again.
            Some(_) | None => return Err(LeaseError::Expired),
        }

        cx.put::<Leases>(&lease, &PresenceLease { sequence, until });
        for number in left {
            self.leave(&(lease, number), cx);
        }
        for PresenceEntry { number, info } in joined {
            self.join(&(lease, number), info, cx);
        }
        Ok(())
    }

    #[command(2, frees_space)]
    fn expire_lease(&mut self, expire: ExpireLease, cx: &mut Context) {
        let Some(PresenceLease { until, .. }) = cx.get::<Leases>(&expire.lease) else { return };
        if cx.now() < until {
            cx.wake_at(until, &expire);
            return;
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
    }

    /// Timer: removes the joins and leaves of a channel that has stayed empty.
    #[command(3, frees_space)]
    fn sweep_changes(&mut self, cx: &mut Context) {
        if self.stats.num_clients == 0 && self.left_at + REDELIVERY <= cx.now() {
            cx.forget::<PresenceChanges>(SCAN_ROWS_MAX);
            *self = Self::default();
        }
    }

    /// Returns how many subscribers there are.
    #[query(1)]
    fn count_presence(&self) -> PresenceStats {
        self.stats
    }

    #[query(2)]
    fn page_presence(&self, from: PagePresence, cx: &Context) -> PresencePage {
        let mut rows =
            cx.scan::<Entries>(&(from.lease, from.number), PAGE_ENTRIES_MAX + 1).into_iter();
        let clients = rows.by_ref().take(PAGE_ENTRIES_MAX).map(|(_, info)| info).collect();
        let next = rows.next().map(|((lease, number), _)| PagePresence { lease, number });
        PresencePage { clients, next }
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
