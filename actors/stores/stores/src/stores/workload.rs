//! Simulation workload: registers, a lock, and accounts in a sharded store.
//!
//! - Each write of a register counts up beside it, which gives the one order that has to explain all answers: get, set and
//!   compare-and-set are linearizable.
//! - A lock is free once its time is over, and not before.
//! - Transfers by two-phase commit keep the sum of the accounts, whichever coordinator dies, while commands deposit into them.

use std::collections::BTreeMap;
use std::time::Duration;

use entity::Id;
use entity::setting::SettingValues;
use resp::request::RespCall;
use workload::{
    Call, CallOutcome, PendingOperations, Rng, SettledWorld, Violation, Workload, holds,
};

use crate::stores::batch::{BatchResult, BatchUnit, Read, Run, StoreBatch, UnitMode, UnitOutcome};
use crate::stores::blob::{Binary, ChunkedBytes};
use crate::stores::http::apply::{FindEntry, KeyEntry};
use crate::stores::http::change::{ConditionalWrites, KeyAction, KeyCondition};
use crate::stores::http::coordinator::{Coordinate, DECISION_TTL, coordinator_of};
use crate::stores::slot::StorePartitionId;
use crate::stores::types::KeyError;

const STORE: StorePartitionId =
    StorePartitionId { is_volatile: false, store: Id(55_000_000), number: 0, count: 4 };

/// Sets a register if it has the expected value. Replies its count, negative if the value differs.
const SWAP: &str = "if (redis.call('get', KEYS[1]) or '0') ~= ARGV[1] then return -1 - (redis.call('get', KEYS[2]) or 0) end
redis.call('set', KEYS[1], ARGV[2]) return redis.call('incr', KEYS[2])";

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(StoresModel {
        clients: chance.within(2..=8).try_into().expect("a few"),
        registers: vec![RegisterModel::default(); chance.index(3) + 1],
        accounts: chance.within(2..=6),
        ..StoresModel::default()
    })
}

#[derive(Debug, Default)]
struct StoresModel {
    clients: usize,
    pending: PendingOperations<StoreAction>,
    /// Makes values and transactions unique.
    counter: u64,
    registers: Vec<RegisterModel>,
    /// When the lock was taken, and until when.
    held: BTreeMap<i64, i64>,
    accounts: u64,
    /// The accounts that each client has read for its next transfer.
    read: BTreeMap<usize, Vec<(KeyCondition, i64)>>,
    /// Deposits that were done, and those that may have been.
    deposits: (i64, i64),
}

#[derive(Clone, Debug, Default)]
struct RegisterModel {
    /// The highest count that a client has learned.
    count: i64,
    /// Its value at each count, as far as that is known.
    values: BTreeMap<i64, i64>,
    /// Values that it is known not to have had at a count.
    other_than: Vec<(i64, i64)>,
}

#[derive(Debug)]
enum StoreAction {
    /// The register, the count that was known before the call, and the kind of access.
    Register(usize, i64, RegisterAccess),
    Lock,
    Deposit,
    Balance(String),
    Transfer,
}

#[derive(Clone, Copy, Debug)]
enum RegisterAccess {
    Get,
    Set(i64),
    Swap(i64, i64),
}

/// A transaction of some calls, whose words are separated by `|`.
fn batch(key: &str, calls: &[String]) -> (StorePartitionId, StoreBatch) {
    let encode = |call: &String| RespCall::of(&call.split('|').collect::<Vec<_>>()).into_bytes();
    let calls = ChunkedBytes::inline(calls.iter().flat_map(encode).collect::<Vec<_>>());
    let unit = BatchUnit {
        calls,
        mode: UnitMode::Transaction { watches: 0 },
        database: 0,
        is_resp3: false,
        is_read_only: false,
    };
    (
        STORE.of_key(key.as_bytes()),
        StoreBatch { units: vec![unit], budget: None, seed: 0, sender: 0 },
    )
}

fn command(key: &str, calls: &[String]) -> Call {
    let (partition, batch) = batch(key, calls);
    Call::command(&partition, &Run(batch))
}

/// The numbers in the reply of a batch, if it has run. `OK` is 1, and null is 0.
fn numbers(ran: Option<BatchResult>) -> Result<Option<Vec<i64>>, String> {
    let Some(UnitOutcome::Reply(reply)) = ran.and_then(|mut it| it.outcomes.pop()) else {
        return Ok(None);
    };
    let text = String::from_utf8_lossy(&reply.inline.0).replace("$-1", "0").replace("+OK", "1");
    let lines = text.lines().filter(|it| !it.starts_with(['*', '$']));
    let numbers = lines
        .map(|it| it.trim_start_matches(':').parse().map_err(|error| format!("{it}: {error}")));
    numbers.collect::<Result<_, _>>().map(Some)
}

fn balance(entry: &KeyEntry) -> i64 {
    entry.value.as_deref().and_then(|it| it.parse().ok()).expect("accounts hold numbers")
}

impl RegisterModel {
    fn note(&mut self, count: i64, value: i64) -> Result<(), String> {
        self.count = self.count.max(count);
        let known = *self.values.entry(count).or_insert(value);
        holds(known == value, || {
            format!("a register has both {known} and {value} at count {count}")
        })
    }

    fn learn(
        &mut self,
        before: i64,
        access: RegisterAccess,
        numbers: &[i64],
    ) -> Result<(), String> {
        let last = numbers[numbers.len() - 1];
        let seen = match access {
            RegisterAccess::Get => self.note(last, numbers[0]).map(|()| last)?,
            RegisterAccess::Set(value) => self.note(last, value).map(|()| last - 1)?,
            RegisterAccess::Swap(from, to) if last > 0 => {
                self.note(last - 1, from).and(self.note(last, to)).map(|()| last - 1)?
            }
            RegisterAccess::Swap(from, _) => {
                self.other_than.push((-1 - last, from));
                self.count = self.count.max(-1 - last);
                -1 - last
            }
        };
        holds(seen >= before, || {
            format!("{access:?} has seen count {seen} after {before} was told")
        })
    }
}

impl StoresModel {
    fn access(&mut self, chance: &mut Rng) -> (StoreAction, Call) {
        let index = chance.index(self.registers.len());
        let (register, new) = (&self.registers[index], self.counter.cast_signed());
        let (key, old) =
            (format!("{{r{index}}}"), register.values.last_key_value().map_or(0, |it| *it.1));
        let (access, call) = match chance.below(3) {
            0 => {
                let (partition, batch) = batch(&key, &[format!("MGET|{key}|{key}count")]);
                (RegisterAccess::Get, Call::query(&partition, &Read { batch, skip_bytes: 0 }))
            }
            1 => (
                RegisterAccess::Set(new),
                command(&key, &[format!("SET|{key}|{new}"), format!("INCR|{key}count")]),
            ),
            _ => (
                RegisterAccess::Swap(old, new),
                command(&key, &[format!("EVAL|{SWAP}|2|{key}|{key}count|{old}|{new}")]),
            ),
        };
        (StoreAction::Register(index, register.count, access), call)
    }

    /// Reads two accounts, one after the other, and then moves 1 between them.
    fn transfer(&mut self, client: usize, chance: &mut Rng) -> (StoreAction, Call) {
        let read = self.read.entry(client).or_default();
        if read.len() < 2 {
            let key = format!("account{}", chance.below(self.accounts));
            return (
                StoreAction::Balance(key.clone()),
                Call::query(&STORE.of_key(key.as_bytes()), &FindEntry(key)),
            );
        }
        let mut both = ConditionalWrites::default();
        for ((condition, balance), by) in read.drain(..).zip([-1, 1]) {
            let value = Binary((balance + by).to_string().into_bytes());
            both.writes.push((condition.key.clone(), KeyAction::Put(value, None)));
            both.conditions.push(condition);
        }
        let id = Id(self.counter.into());
        (
            StoreAction::Transfer,
            Call::command(&coordinator_of(id), &Coordinate { id, shares: both.shares(STORE) }),
        )
    }

    fn learn_lock(&mut self, numbers: &[i64]) -> Result<(), String> {
        let [seconds, micros, is_taken, until] = *numbers else {
            return Err(format!("a lock replies {numbers:?}"));
        };
        let now = seconds * 1_000 + micros / 1_000;
        holds(until > now, || format!("a lock until {until} is there at {now}"))?;
        let is_twice = is_taken == 1 && self.held.insert(now, until).is_some();
        holds(!is_twice, || format!("a lock is taken twice at {now}"))
    }
}

impl Workload for StoresModel {
    fn clients(&self) -> usize {
        self.clients
    }

    fn retention(&self) -> Duration {
        DECISION_TTL
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        self.counter += 1;
        let (action, call) = match chance.below(8) {
            0..=2 => self.access(chance),
            3 => {
                let take = format!("SET|lock|{client}|NX|PX|{}", chance.within(1..=150));
                (
                    StoreAction::Lock,
                    command("lock", &["TIME".to_owned(), take, "PEXPIRETIME|lock".to_owned()]),
                )
            }
            4 => {
                let key = format!("account{}", chance.below(self.accounts));
                self.deposits.1 += 1;
                (StoreAction::Deposit, command(&key, &[format!("INCR|{key}")]))
            }
            _ => self.transfer(client, chance),
        };
        self.pending.begin(client, action);
        Some(call)
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        match self.pending.end(client) {
            StoreAction::Register(index, before, access) => numbers(done.reply())?
                .map_or(Ok(()), |it| self.registers[index].learn(before, access, &it)),
            StoreAction::Lock => numbers(done.reply())?.map_or(Ok(()), |it| self.learn_lock(&it)),
            StoreAction::Deposit => {
                let is_done = numbers(done.reply())?.is_some();
                self.deposits.0 += i64::from(is_done);
                self.deposits.1 -= i64::from(!is_done && *done != CallOutcome::Unknown);
                Ok(())
            }
            StoreAction::Balance(key) => {
                // An account that is locked counts as missing: then the transfer has to abort, or to find it so.
                let (version, balance) =
                    done.reply::<KeyEntry>().map_or((0, 0), |it| (it.version, balance(&it)));
                let read = self.read.entry(client).or_default();
                read.retain(|it| it.0.key != key);
                read.push((KeyCondition { key, version }, balance));
                Ok(())
            }
            StoreAction::Transfer => Ok(()),
        }
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for (index, register) in self.registers.iter_mut().enumerate() {
            let key = format!("{{r{index}}}");
            let (partition, batch) = batch(&key, &[format!("MGET|{key}|{key}count")]);
            let ran = view.ask(&partition, &Read { batch, skip_bytes: 0 })?;
            let numbers = numbers(Some(ran))?;
            register.learn(
                register.count,
                RegisterAccess::Get,
                &numbers.ok_or("a register has no answer")?,
            )?;
            let refused = register
                .other_than
                .iter()
                .find(|(count, value)| register.values.get(count) == Some(value));
            holds(refused.is_none(), || {
                format!("a swap was refused although its value was there: {refused:?}")
            })?;
        }
        let overlap =
            self.held.iter().zip(self.held.keys().skip(1)).find(|((_, until), next)| until > next);
        holds(overlap.is_none(), || format!("a lock is taken while it is held: {overlap:?}"))?;

        let mut sum = 0;
        for key in (0..self.accounts).map(|it| format!("account{it}")) {
            match view.ask_or_refusal(&STORE.of_key(key.as_bytes()), &FindEntry(key.clone()))? {
                Ok(entry) => sum += balance(&entry),
                Err(KeyError::Unknown) => {}
                Err(refusal) => return Err(format!("{key} stays refused: {refusal:?}").into()),
            }
        }
        let (done, tried) = self.deposits;
        Ok(holds((done..=tried).contains(&sum), || {
            format!("the accounts have {sum}, and {done} to {tried} was deposited")
        })?)
    }
}
