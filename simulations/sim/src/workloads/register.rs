//! Registers: the history of all operations is linearizable.

use std::collections::BTreeMap;

use entity::builtin::prelude::*;
use workload::oracles::history::{ObservedAnswer, OperationHistory, OperationIndex};
use workload::oracles::linear::{self, OPERATIONS_MAX};
use workload::oracles::register::{RegisterReply, RegisterRequest, RegisterSpecification};
use workload::{
    Call, CallOutcome, PendingOperations, SettledWorld, Violation, ViolationContext, Workload,
};

use crate::chance::{Probability, Rng};

#[data]
#[derive(Copy, Default)]
pub struct RegisterEntity {
    value: u64,
}

#[actor("sim.register", key = u64, id = 60_003)]
impl RegisterEntity {
    #[command(1)]
    fn write(&mut self, _: &mut Context, value: u64) {
        self.value = value;
    }

    /// Writes `to` if the value is `from`.
    #[command(2)]
    fn swap(&mut self, _: &mut Context, from: u64, to: u64) -> Result<(), SwapError> {
        if self.value != from {
            return Err(SwapError::Other);
        }
        self.value = to;
        Ok(())
    }

    #[query(1)]
    fn look(&self) -> u64 {
        self.value
    }
}

refusals! {
    /// Why nothing is written.
    pub SwapError {
        Other => 409 "sim_other" "Another value is there.",
    }
}

/// Reads, writes and swaps a few registers. No value is written twice.
#[derive(Debug)]
pub struct RegisterWorkload {
    clients: usize,
    /// Number of clients that only read: a client that waits for a write learns nothing meanwhile.
    readers: usize,
    values: u64,
    known: BTreeMap<u64, RegisterHistory>,
    pending: PendingOperations<RegisterCall>,
}

/// A client's pending call.
#[derive(Clone, Copy, Debug)]
struct RegisterCall {
    register: u64,
    asked: RegisterRequest,
    place: OperationIndex,
}

/// The observed history of a register.
#[derive(Debug, Default)]
struct RegisterHistory {
    history: OperationHistory<RegisterSpecification>,
    /// The value in the latest answer.
    value: u64,
}

impl RegisterWorkload {
    pub fn new(chance: &mut Rng) -> Self {
        let registers = chance.within(1..=4);
        let clients = chance.within(2..=8).try_into().expect("a few");
        Self {
            clients,
            readers: chance.index(clients),
            values: 0,
            known: (0..registers).map(|it| (it, RegisterHistory::default())).collect(),
            pending: PendingOperations::default(),
        }
    }

    /// Draws the next request. Swaps expect the value seen last, so half of them fail where others
    /// write too.
    fn ask(&mut self, client: usize, seen: u64, chance: &mut Rng) -> RegisterRequest {
        if client < self.readers || chance.hits(Probability(300_000)) {
            return RegisterRequest::Read;
        }
        self.values += 1;
        let value = self.values;
        if chance.flips() {
            RegisterRequest::Write(value)
        } else {
            RegisterRequest::Swap { from: seen, to: value }
        }
    }
}

/// A call as the entity understands it.
fn call(register: u64, asked: RegisterRequest) -> Call {
    match asked {
        RegisterRequest::Read => Call::query(&register, &Look {}),
        RegisterRequest::Write(value) => Call::command(&register, &Write { value }),
        RegisterRequest::Swap { from, to } => Call::command(&register, &Swap { from, to }),
    }
}

/// Decodes an answer into the reply and the register's resulting value.
fn said(asked: RegisterRequest, done: &CallOutcome) -> Option<(RegisterReply, u64)> {
    match asked {
        RegisterRequest::Read => done.reply().map(|value| (RegisterReply::Value(value), value)),
        RegisterRequest::Write(value) | RegisterRequest::Swap { to: value, .. } => {
            done.reply().map(|()| (RegisterReply::Done, value))
        }
    }
}

impl Workload for RegisterWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let register = chance.below(self.known.len() as u64);
        let known = &self.known[&register];
        // The last one is that of the check.
        if known.history.operations().len() + 1 >= OPERATIONS_MAX {
            return None;
        }
        let asked = self.ask(client, known.value, chance);
        let place = self.known.get_mut(&register)?.history.begin(client, asked);
        self.pending.begin(client, RegisterCall { register, asked, place });
        Some(call(register, asked))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let RegisterCall { register, asked, place } = self.pending.end(client);
        let known = self.known.entry(register).or_default();
        if let Some((said, value)) = said(asked, done) {
            known.history.end(place, ObservedAnswer::Reply(said));
            known.value = value;
        } else if matches!(done, CallOutcome::Refusal(_)) {
            known.history.end(place, ObservedAnswer::Refusal);
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for (register, RegisterHistory { history, .. }) in &mut self.known {
            let place = history.begin(self.clients, RegisterRequest::Read);
            let value = view.ask(register, &Look {}).under(register)?;
            history.end(place, ObservedAnswer::Reply(RegisterReply::Value(value)));
            let checked = linear::check(&0, history);
            checked.map_err(|fault| format!("register {register}: {fault}")).under(register)?;
        }
        Ok(())
    }
}
