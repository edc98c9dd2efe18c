//! Simulation workload: nodes publish to a channel and keep their subscribers in its presence set. Every publication
//! has an offset of its own, no subscriber is listed after it has left, and all of them expire.

use std::collections::BTreeSet;

use entity::setting::SettingValues;
use entity::{Id, Offset};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation, Workload,
    holds,
};

use crate::realtime::channel_log::{AppendPublication, FindHistory};
use crate::realtime::presence_set::{CountPresence, UpdatePresence};
use crate::realtime::types::{
    ChannelName, ChannelPublication, ClientInfo, PagePresence, PresenceEntry, PresencePage,
    PresenceStats,
};

/// Publications that are history.
const HISTORY_SIZE: u32 = 5;

/// Subscribers of a node. With each update one joins, and the oldest one leaves.
const SUBSCRIBERS: u64 = 3;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let nodes =
        (0..chance.within(1..=4)).map(|it| NodeLeaseModel { lease: it, sequence: 0 }).collect();
    let ttl_seconds = chance.magnitude(1..=30).try_into().expect("small");
    let (pending, offsets) = Default::default();
    Box::new(RealtimeWorkload { nodes, ttl_seconds, pending, attempts: 0, offsets })
}

#[derive(Debug)]
struct RealtimeWorkload {
    nodes: Vec<NodeLeaseModel>,
    ttl_seconds: u32,
    pending: PendingOperations<RealtimeCall>,
    /// Publications that were sent.
    attempts: u64,
    /// The offsets of acknowledged publications.
    offsets: BTreeSet<Offset>,
}

#[derive(Clone, Copy, Debug)]
struct NodeLeaseModel {
    lease: u64,
    /// The sequence number of the last acknowledged update.
    sequence: u64,
}

#[derive(Clone, Copy, Debug)]
enum RealtimeCall {
    Publishing,
    Updating,
    Listing,
}

fn channel() -> ChannelName {
    ChannelName("room:1".to_owned())
}

impl NodeLeaseModel {
    fn client(self, number: u64) -> Id {
        Id(u128::from(self.lease) << 64 | u128::from(number))
    }

    /// The next update; it stays unchanged until it is acknowledged.
    fn update(self, ttl_seconds: u32) -> UpdatePresence {
        let number = self.sequence + 1;
        let (client, user) = (self.client(number), (number % 2).to_string());
        let info = ClientInfo { client, user, conn_info: None, chan_info: None };
        UpdatePresence {
            lease: Id(self.lease.into()),
            sequence: number,
            ttl_seconds,
            left: number.checked_sub(SUBSCRIBERS).into_iter().collect(),
            joined: vec![PresenceEntry { number, info }],
        }
    }

    /// The first subscriber may be back until it expires: by a late repeat of the first update.
    fn check(self, page: &PresencePage) -> Result<(), String> {
        let left = self.client(2)..=self.client(self.sequence.saturating_sub(SUBSCRIBERS));
        let found = page.clients.iter().find(|it| left.contains(&it.client));
        holds(found.is_none(), || format!("{found:?} has left {self:?}"))
    }
}

impl Workload for RealtimeWorkload {
    fn clients(&self) -> usize {
        self.nodes.len()
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let action = *chance.pick(&[
            RealtimeCall::Publishing,
            RealtimeCall::Updating,
            RealtimeCall::Listing,
        ]);
        self.pending.begin(client, action);
        Some(match action {
            RealtimeCall::Publishing => {
                self.attempts += 1;
                let data = self.attempts.to_string();
                let append = AppendPublication {
                    publication: ChannelPublication { data, tags: Vec::new(), publisher: None },
                    history_size: HISTORY_SIZE,
                    history_ttl_seconds: self.ttl_seconds,
                };
                Call::command(&channel(), &append)
            }
            RealtimeCall::Updating => {
                Call::command(&channel(), &self.nodes[client].update(self.ttl_seconds))
            }
            RealtimeCall::Listing => Call::query(&channel(), &PagePresence::FIRST),
        })
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let count = self.nodes.len() as u64;
        let node = &mut self.nodes[client];
        match (self.pending.end(client), OperationFate::of(done)) {
            (RealtimeCall::Publishing, OperationFate::Done) => {
                let offset: Offset = done.reply().ok_or("a publication has no offset")?;
                holds(self.offsets.insert(offset), || format!("{offset:?} is given twice"))?;
            }
            (RealtimeCall::Updating, OperationFate::Done) => node.sequence += 1,
            (RealtimeCall::Updating, OperationFate::Refused) => {
                *node = NodeLeaseModel { lease: node.lease + count, sequence: 0 };
            }
            (RealtimeCall::Listing, OperationFate::Done) => {
                node.check(&done.reply().ok_or("the answer is no page")?)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let history = view.ask(&channel(), &FindHistory {})?;
        let possible = self.offsets.last().map_or(0, |it| it.0)..=self.attempts;
        holds(possible.contains(&history.last.0), || {
            format!("{history:?} does not end in {possible:?}")
        })?;
        let items = history.last.0 + 1 - history.first.0;
        holds(items <= HISTORY_SIZE.into(), || format!("{history:?} is too long"))?;
        if view.is_at_rest() {
            let stats = view.ask(&channel(), &CountPresence {})?;
            let listed = view.ask(&channel(), &PagePresence::FIRST)?.clients;
            let is_empty = items == 0 && listed.is_empty() && stats == PresenceStats::default();
            holds(is_empty, || format!("not expired: {history:?} {stats:?} {listed:?}"))?;
        }
        Ok(())
    }
}
