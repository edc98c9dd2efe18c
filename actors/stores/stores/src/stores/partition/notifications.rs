//! Keyspace notifications, and invalidations for client-side caching.

use entity::builtin::prelude::*;

use crate::stores::blob::{Binary, ChunkedBytes};
use crate::stores::events::{
    EventClasses, Invalidated, KeyObservers, KeyspaceSetting, ObserveKeys, PubSubAudience,
    TrackingLease,
};
use crate::stores::partition::channels::items;
use crate::stores::partition::rows::{
    ID_BYTES, Invalidations, KeyRecord, RawRowKey, StorePartition,
};
use crate::stores::partition::tx::{KeyChange, KeyEffect, Tx};
use crate::stores::types::LISTENER_TTL;

/// Estimated overhead of a change in the effects of a turn, besides its key, in bytes.
const CHANGE_BYTES: usize = 100;

/// Most bytes of the notifications of a turn. The rest are dropped and their subscribers closed, so that no command is
/// refused for them. Source: what the other effects leave of a record.
const NOTIFIED_BYTES_MAX: usize = 2_500_000;

impl Tx<'_> {
    fn is_observed(&self) -> bool {
        self.head.observers.setting.classes.is_on() || self.head.observers.tracking.is_some()
    }

    /// Adds an event for a key of the selected database that does not follow from its writes.
    pub(crate) fn notify(&mut self, event: &'static str, key: &[u8]) {
        self.record(self.session.database, key, KeyEffect::Event(event));
    }

    /// As [`Tx::notify`], for the row of a key of any space. The keys of a flushed database have no events.
    pub(super) fn notify_row(&mut self, event: &'static str, key: &RawRowKey, record: &KeyRecord) {
        let space = key.number(0, ID_BYTES);
        if let Some((database, _)) = (0..).zip(&self.head.databases).find(|it| it.1.space == space)
        {
            self.record(database, record.name(key), KeyEffect::Lapsed(event));
        }
    }

    /// Names the event of the last write, which would otherwise follow from the call.
    pub(super) fn name_last_write(&mut self, event: &'static str) {
        let mut effects = self.outgoing.changes.iter_mut().map(|it| &mut it.effect);
        if let Some(effect) = effects.rfind(|it| matches!(it, KeyEffect::Written { .. })) {
            *effect = KeyEffect::Event(event);
        }
    }

    pub(super) fn record(&mut self, database: u8, key: &[u8], effect: KeyEffect) {
        if self.is_observed()
            && (effect != KeyEffect::Missed || self.head.observers.setting.classes.has('m'))
        {
            self.published_bytes += key.len() + CHANGE_BYTES;
            self.outgoing.changes.push(KeyChange { database, key: key.to_vec(), effect });
        }
    }

    /// Publishes the events of a call that has ended. Changes without a call have an empty command.
    pub(crate) fn publish_changes(&mut self, command: &'static str, words: &[&[u8]]) {
        if self.outgoing.changes.is_empty() {
            return;
        }
        let (changes, mut events) = (std::mem::take(&mut self.outgoing.changes), Vec::new());
        for change in &changes {
            let names = match change.effect {
                KeyEffect::Missed => {
                    if self.reads_key(command, words, &change.key) {
                        self.publish_event("keymiss", change);
                    }
                    continue;
                }
                KeyEffect::Lapsed(name) => {
                    self.publish_event(name, change);
                    self.invalidate(&change.key, 0);
                    continue;
                }
                KeyEffect::Created => vec!["new"],
                KeyEffect::Written { expires } => written(command, words, &change.key, expires),
                KeyEffect::Event("del") if command.starts_with("rename") => vec!["rename_from"],
                KeyEffect::Event("del") if command == "move" => vec!["move_from"],
                KeyEffect::Event(name) => vec![name],
            };
            events.extend(names.into_iter().map(|it| (it, change)));
            self.invalidate(&change.key, self.session.client);
        }
        arrange(command, &mut events);
        for (name, change) in events {
            self.publish_event(name, change);
        }
    }

    /// Whether a call looks a key up to read it, so that a miss is an event.
    fn reads_key(&self, command: &str, words: &[&[u8]], key: &[u8]) -> bool {
        match command {
            "" | "memory" | "restore" => false,
            "getdel" | "getex" | "getset" | "pfmerge" | "xreadgroup" => true,
            "xack" | "xautoclaim" | "xclaim" | "copy" | "sort" | "georadius"
            | "georadiusbymember" => words[1] == key,
            "set" => words[3..].iter().any(|it| it.eq_ignore_ascii_case(b"get")),
            "bitop" => words[2] != key,
            _ => self.session.is_reading || command.ends_with("store"),
        }
    }

    /// Subscribers are not matched here: their patterns could exceed the budget of a sweep.
    fn publish_event(&mut self, name: &str, KeyChange { database, key, .. }: &KeyChange) {
        let classes = self.head.observers.setting.classes;
        if !classes.has(class(name)) || self.id == self.id.hub() && !self.has_listeners() {
            return;
        }
        let (name, key) = (name.as_bytes(), &key[..]);
        for (letter, kind, end, message) in [('K', "space", key, name), ('E', "event", name, key)] {
            if classes.has(letter) && self.outgoing.notified_bytes <= NOTIFIED_BYTES_MAX {
                let channel = [format!("__key{kind}@{database}__:").as_bytes(), end].concat();
                let message = ChunkedBytes::inline(message.to_vec());
                self.outgoing.notified_bytes += channel.len() + message.size();
                let fits = self.outgoing.notified_bytes <= NOTIFIED_BYTES_MAX;
                let audience =
                    if fits { PubSubAudience::Keyspace } else { PubSubAudience::Overflow };
                self.add_message(audience, channel, message);
            }
        }
    }
}

/// The events of a call that has written a key.
fn written(command: &'static str, words: &[&[u8]], key: &[u8], expires: bool) -> Vec<&'static str> {
    let is = |at: usize, option: &str| words[at].eq_ignore_ascii_case(option.as_bytes());
    let is_number = |at: &usize| resp::number::parse_double(words[*at]).is_some();
    // The end of `LMPOP` and `ZMPOP` is their last word, unless a count follows.
    let end = || words.len() - if is_number(&(words.len() - 1)) { 3 } else { 1 };
    let pop = |at| if is(at, "left") { "lpop" } else { "rpop" };
    let moved = |to, from| [(2, to), (1, from)].into_iter().filter(|it| words[it.0] == key);
    vec![match command {
        "" | "set" | "setex" | "psetex"
            if expires && !(3..words.len()).any(|it| command == "set" && is(it, "keepttl")) =>
        {
            return vec!["set", "expire"];
        }
        "lmove" | "blmove" => {
            let push = if is(4, "left") { "lpush" } else { "rpush" };
            return moved(push, pop(3)).map(|it| it.1).collect();
        }
        "rpoplpush" | "brpoplpush" => return moved("lpush", "rpop").map(|it| it.1).collect(),
        "smove" => return moved("sadd", "srem").map(|it| it.1).collect(),
        "xgroup" => return Vec::new(),
        "" | "bitop" | "getset" | "mset" | "msetnx" | "setnx" => "set",
        "bitfield" => "setbit",
        "decr" | "decrby" | "incr" => "incrby",
        "pfmerge" => "pfadd",
        "getex" if !expires => "persist",
        "expireat" | "getex" | "pexpire" | "pexpireat" => "expire",
        "copy" => "copy_to",
        "move" => "move_to",
        "rename" | "renamenx" => "rename_to",
        "restore-asking" => "restore",
        "hexpireat" | "hpexpire" | "hpexpireat" => "hexpire",
        "hmset" | "hsetnx" => "hset",
        "blpop" | "brpop" | "bzpopmax" | "bzpopmin" => &command[1..],
        "lpushx" | "rpushx" => command.trim_end_matches('x'),
        "lmpop" | "blmpop" => pop(end()),
        "sort" => "sortstore",
        "zmpop" | "bzmpop" if is(end(), "min") => "zpopmin",
        "zmpop" | "bzmpop" => "zpopmax",
        "zadd" if (2..words.len()).take_while(|it| !is_number(it)).any(|it| is(it, "incr")) => {
            "zincr"
        }
        "zincrby" => "zincr",
        "geoadd" => "zadd",
        "georadius" | "georadiusbymember" => "georadiusstore",
        _ => command,
    }]
}

/// Gives the events of a call the order of Redis, where that differs from the order of the writes.
fn arrange(command: &str, events: &mut Vec<(&'static str, &KeyChange)>) {
    let is_stored = |name: &str| name != "restore" && name.ends_with("store");
    match command {
        // A stored result replaces its key, without deleting and creating it.
        _ if matches!(events[..], [("del", _), ("new", _), (name, _)] if is_stored(name)) => {
            events.drain(..2);
        }
        // These create their target anew, also if it was there.
        "copy" | "move" | "rename" | "renamenx" | "restore" | "restore-asking" => {
            if let Some(&(_, target)) =
                events.last().filter(|it| matches!(it.1.effect, KeyEffect::Written { .. }))
            {
                events.retain(|it| !matches!(it.0, "del" | "new"));
                events.insert(0, ("new", target));
            }
        }
        "lmove" | "blmove" | "rpoplpush" | "brpoplpush" => {
            events.sort_by_key(|it| it.0.ends_with("pop") || it.0 == "del");
        }
        _ => {}
    }
}

/// The letter that turns an event on.
fn class(event: &str) -> char {
    match event {
        "evicted" => 'e',
        "expired" => 'x',
        "keymiss" => 'm',
        "new" => 'n',
        "append" | "incrby" | "incrbyfloat" | "pfadd" | "set" | "setbit" | "setrange" => '$',
        "rpop" | "rpush" | "sortstore" => 'l',
        _ => match event.chars().next() {
            Some(letter @ ('h' | 'l' | 's' | 'z')) => letter,
            Some('g') => 'z',
            Some('x') => 't',
            _ => 'g',
        },
    }
}

// Observers of a partition's keys: the setting of keyspace notifications, and invalidations for client-side caches.
//
// A partition does not know what clients have read. While any node renews a lease, it reports every changed key.

/// Overhead of a key in an item, besides its name, in bytes, rounded up.
const KEY_BYTES: usize = 24;

/// Most bytes of the invalidations of a turn. Above it, all keys are invalidated.
const INVALIDATED_BYTES_MAX: usize = 500_000;

#[handlers(notifications)]
impl StorePartition {
    #[command(30)]
    fn event_classes(&mut self, classes: EventClasses, cx: &mut Context) -> KeyspaceSetting {
        let setting = KeyspaceSetting { revision: self.observers.setting.revision + 1, classes };
        self.observers.setting = setting;
        cx.send_many(cx.key().siblings(), &ObserveKeys::Notify(setting));
        setting
    }

    #[command(31, frees_space)]
    fn observe_keys(&mut self, observe: ObserveKeys, cx: &mut Context) -> KeyObservers {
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
        self.observers
    }

    /// Returns what a partition reports.
    #[query(30)]
    fn read_key_observers(&self) -> KeyObservers {
        self.observers
    }

    #[command(32, frees_space)]
    fn invalidated(&mut self, invalidated: Invalidated, cx: &mut Context) {
        if !self.is_dropped && !cx.key().is_volatile {
            cx.append::<Invalidations>(&invalidated);
        }
    }
}

impl Tx<'_> {
    /// Invalidates a key. If several clients change it in one turn, it counts as changed by none of them.
    fn invalidate(&mut self, key: &[u8], client: u64) {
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
