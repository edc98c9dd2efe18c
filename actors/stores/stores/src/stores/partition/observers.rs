//! Observers of a partition's keys: the setting of keyspace notifications, and invalidations for client-side caches.
//!
//! A partition does not know what clients have read. While any node renews a lease, it reports every changed key.

use entity::{Answer, Handle, Never, Stream};

use super::channels::items;
use super::head::{Cx, Partition};
use super::tx::Tx;
use crate::stores::api::{
    Binary, EventClasses, Invalidated, KeyObservers, KeyspaceSetting, LISTENER_TTL, ObserveKeys,
    ReadKeyObservers, TrackingLease,
};

/// Overhead of a key in an item, besides its name, in bytes, rounded up.
const KEY_BYTES: usize = 24;

/// Most bytes of the invalidations of a turn. Above it, all keys are invalidated.
const INVALIDATED_BYTES_MAX: usize = 500_000;

/// Changed keys. A node that has missed some tells its clients to forget all.
pub enum Invalidations {}

impl Stream for Invalidations {
    const NAME: &'static str = "invalidations";
    const TAG: u8 = 30;
    const ITEMS_MAX: u64 = 64;
    type Item = Invalidated;
}

impl Handle<EventClasses> for Partition {
    fn handle(&mut self, classes: EventClasses, cx: &mut Cx<'_>) -> Result<KeyspaceSetting, Never> {
        let setting = KeyspaceSetting { revision: self.observers.setting.revision + 1, classes };
        self.observers.setting = setting;
        cx.send_many(cx.key().siblings(), &ObserveKeys::Notify(setting));
        Ok(setting)
    }
}

impl Handle<ObserveKeys> for Partition {
    fn handle(&mut self, observe: ObserveKeys, cx: &mut Cx<'_>) -> Result<KeyObservers, Never> {
        let mut tx = Tx::command(self, cx, 0);
        match observe {
            ObserveKeys::Notify(new) => {
                let old = &mut tx.head.observers.setting;
                *old = std::cmp::max_by_key(*old, new, |it| it.revision);
            }
            ObserveKeys::Track => {
                let until = tx.now + LISTENER_TTL.as_secs() * 1_000;
                let old = tx.head.observers.tracking;
                let (id, last) = old.map_or_else(|| (tx.next_id(), 0), |it| (it.id, it.last));
                tx.head.observers.tracking = Some(TrackingLease { id, until, last });
            }
        }
        if tx.id.is_volatile {
            tx.sweep();
        }
        tx.finish(0);
        Ok(self.observers)
    }
}

impl Answer<ReadKeyObservers> for Partition {
    fn answer(&self, _: ReadKeyObservers, _: &Cx<'_>) -> Result<KeyObservers, Never> {
        Ok(self.observers)
    }
}

impl Handle<Invalidated> for Partition {
    fn handle(&mut self, invalidated: Invalidated, cx: &mut Cx<'_>) -> Result<(), Never> {
        if !self.is_dropped && !cx.key().is_volatile {
            cx.append::<Invalidations>(&invalidated);
        }
        Ok(())
    }
}

impl Tx<'_> {
    /// Invalidates a key. If several clients change it in one turn, it counts as changed by none of them.
    pub(super) fn invalidate(&mut self, key: &[u8], client: u64) {
        if self.head.observers.tracking.is_some() {
            let known = self.outgoing.invalidated.entry(Binary(key.to_vec())).or_insert(client);
            *known = if *known == client { client } else { 0 };
        }
    }

    /// Appends the invalidations of the turn, or ends a lease that has run out.
    pub(super) fn flush_invalidations(&mut self) {
        let lease = self.head.observers.tracking.take().filter(|it| it.until > self.now);
        let Some(mut lease) = lease else { return };
        let keys = std::mem::take(&mut self.outgoing.invalidated);
        let size = |key: &Binary| key.0.len() + KEY_BYTES;
        let is_all = self.outgoing.invalidates_all
            || keys.keys().map(size).sum::<usize>() > INVALIDATED_BYTES_MAX;
        let items =
            if is_all { vec![None] } else { items(keys, |it| size(&it.0)).map(Some).collect() };
        for keys in items {
            lease.last = self.next_id();
            self.append_at::<Invalidations>(
                self.id.durable(),
                &Invalidated { number: lease.last, keys },
            );
        }
        self.head.observers.tracking = Some(lease);
    }
}
