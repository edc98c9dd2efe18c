//! `CONFIG`: the settings of Redis that a store shows, and the few that clients may change.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use resp::Reply;
use resp::number::parse_integer;
use resp::request::ARGUMENT_BYTES_MAX;
use stores::stores::api::{Budget, DATABASES};
use stores::stores::commands::dispatch::{shown, subcommand_error};
use stores::stores::commands::glob;
use stores::stores::commands::info::eviction_policy;

use crate::connection::RedisConnection;
use crate::errors::Error;
use crate::observer;
use crate::slowlog::ENTRIES_MAX;
use crate::store::OpenStore;

const NOTIFICATIONS: &str = "notify-keyspace-events";
const SLOWLOG_THRESHOLD: &str = "slowlog-log-slower-than";
const SLOWLOG_LENGTH: &str = "slowlog-max-len";
const TRACKED_KEYS: &str = "tracking-table-max-keys";

/// Most steps for matching a pattern against the name of a setting.
const MATCH_STEPS_MAX: u64 = 10_000;

/// Settings of Redis that tune its encodings in memory, with their defaults. They change no reply, so any number is taken,
/// and shown again for as long as the node has a connection to the store.
const ENCODINGS: [(&str, &str); 17] = [
    ("hash-max-listpack-entries", "128"),
    ("hash-max-listpack-value", "64"),
    ("hash-max-ziplist-entries", "128"),
    ("hash-max-ziplist-value", "64"),
    ("hll-sparse-max-bytes", "3000"),
    ("list-compress-depth", "0"),
    ("list-max-listpack-size", "-2"),
    ("list-max-ziplist-size", "-2"),
    ("set-max-intset-entries", "512"),
    ("set-max-listpack-entries", "128"),
    ("set-max-listpack-value", "64"),
    ("stream-node-max-bytes", "4096"),
    ("stream-node-max-entries", "100"),
    ("zset-max-listpack-entries", "128"),
    ("zset-max-listpack-value", "64"),
    ("zset-max-ziplist-entries", "128"),
    ("zset-max-ziplist-value", "64"),
];

/// The memory of a volatile store.
pub(crate) fn budget(store: &OpenStore) -> Option<Budget> {
    store.backend.store.borrow().as_ref().and_then(|it| it.budget)
}

impl RedisConnection {
    pub(crate) async fn config(&mut self, words: &[&[u8]]) -> Result<Reply, Error> {
        match (&*words[1].to_ascii_lowercase(), words[2..].as_chunks()) {
            (b"get", _) if words.len() > 2 => return self.get_settings(&words[2..]).await,
            (b"set", (pairs @ [_, ..], [])) => self.set_settings(pairs).await?,
            (b"resetstat", ([], [])) => {
                self.check_writable()?;
                self.statistics().reset();
            }
            _ => return Err(subcommand_error(words)),
        }
        Ok(Reply::ok())
    }

    /// All that the node knows without asking a partition.
    fn settings(&self) -> Vec<(&'static str, String)> {
        let (store, slow_log) = (self.store(), &self.statistics().slow_log);
        let mut all = vec![
            ("appendonly", if store.first.is_volatile { "no" } else { "yes" }.to_owned()),
            ("databases", if store.first.count > 1 { 1 } else { DATABASES }.to_string()),
            ("maxclients", self.server.connections_max.to_string()),
            ("maxmemory", budget(store).map_or(0, |it| it.bytes).to_string()),
            ("maxmemory-policy", eviction_policy(budget(store)).to_owned()),
            ("proto-max-bulk-len", ARGUMENT_BYTES_MAX.to_string()),
            ("save", String::new()),
            (SLOWLOG_THRESHOLD, slow_log.threshold_micros.load(Relaxed).to_string()),
            (SLOWLOG_LENGTH, slow_log.entries_max.load(Relaxed).to_string()),
            ("timeout", "0".to_owned()),
            (TRACKED_KEYS, store.observers.caches.with(|it| it.reads_max()).to_string()),
        ];
        all.extend(store.config.with(|set| {
            ENCODINGS
                .map(|(name, default)| (name, set.get(name).map_or(default, |it| it).to_owned()))
        }));
        all
    }

    async fn get_settings(&mut self, patterns: &[&[u8]]) -> Result<Reply, Error> {
        let is_wanted = |name: &str| {
            patterns.iter().any(|it| {
                glob::matches(&it.to_ascii_lowercase(), name.as_bytes(), MATCH_STEPS_MAX).0
            })
        };
        let (mut settings, store) = (self.settings(), Arc::clone(self.store()));
        settings.retain(|it| is_wanted(it.0));
        if is_wanted(NOTIFICATIONS) {
            settings.push((NOTIFICATIONS, observer::notifications(&store).await?));
        }
        Ok(Reply::fields(settings.into_iter().map(|(name, it)| (name, Reply::bulk(it)))))
    }

    /// Sets all or none. Any setting takes the value that it has.
    async fn set_settings(&mut self, pairs: &[[&[u8]; 2]]) -> Result<(), Error> {
        let (settings, store) = (self.settings(), Arc::clone(self.store()));
        let (mut numbers, mut notifications) = (Vec::new(), None);
        for [name, value] in pairs {
            match settings.iter().find(|it| name.eq_ignore_ascii_case(it.0.as_bytes())) {
                Some((_, current)) if current.as_bytes() == *value => {}
                Some((name, _)) => numbers.push((*name, self.checked_number(name, value)?)),
                None if name.eq_ignore_ascii_case(NOTIFICATIONS.as_bytes()) => {
                    notifications = Some(*value);
                }
                None => {
                    return Err(format!(
                        "ERR Unknown option or number of arguments for CONFIG SET - '{}'",
                        shown(name)
                    ));
                }
            }
        }
        if let Some(value) = notifications {
            self.check_writable()?;
            observer::set_notifications(&store, value).await?;
        }
        let slow_log = &self.statistics().slow_log;
        for (name, number) in numbers {
            match name {
                SLOWLOG_THRESHOLD => slow_log.threshold_micros.store(number, Relaxed),
                SLOWLOG_LENGTH => slow_log.entries_max.store(number, Relaxed),
                TRACKED_KEYS => {
                    store.observers.caches.with(|it| it.set_reads_max(number.unsigned_abs()));
                }
                _ => drop(store.config.with(|set| set.insert(name, number.to_string()))),
            }
        }
        Ok(())
    }

    fn checked_number(&self, name: &str, value: &[u8]) -> Result<i64, Error> {
        let failed = format!("ERR CONFIG SET failed (possibly related to argument '{name}')");
        let (least, most) = match name {
            SLOWLOG_THRESHOLD => self.check_writable().map(|()| (-1, i64::MAX))?,
            SLOWLOG_LENGTH => self.check_writable().map(|()| (0, ENTRIES_MAX))?,
            TRACKED_KEYS => self.check_writable().map(|()| (0, i64::MAX))?,
            _ if ENCODINGS.iter().any(|it| it.0 == name) => (i64::MIN, i64::MAX),
            _ => return Err(format!("{failed} - can't set immutable config")),
        };
        let number = parse_integer(value).filter(|it| (least..=most).contains(it));
        number.ok_or_else(|| {
            format!("{failed} - argument must be between {least} and {most} inclusive")
        })
    }
}
