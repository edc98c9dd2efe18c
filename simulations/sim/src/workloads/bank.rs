//! A bank: what one account pays, others get or it gets back. No money is made or lost.

use entity::builtin::prelude::*;
use workload::{Call, CallOutcome, SettledWorld, Violation, Workload, holds};

use crate::chance::Rng;

/// An account of the bank.
#[data]
#[derive(Default)]
pub struct BankAccount {
    is_open: bool,
    money: u64,
}

#[actor("sim.vault", key = u64, id = 60_002)]
impl BankAccount {
    /// Opens a vault with some money in it.
    #[command(1)]
    fn found(&mut self, _: &mut Context, money: u64) {
        (self.is_open, self.money) = (true, money);
    }

    /// Pays the amount `each` to every one of `others`.
    #[command(2)]
    fn pay(&mut self, cx: &mut Context, others: Vec<u64>, each: u64) -> Result<u64, PayError> {
        let all = each * others.len() as u64;
        self.money = self.money.checked_sub(all).ok_or(PayError::Poor)?;
        for other in &others {
            cx.send_or(other, &Deposit { money: each }, &Return { money: each });
        }
        Ok(self.money)
    }

    /// Brings money. A vault that is not open refuses it.
    #[command(3)]
    fn deposit(&mut self, _: &mut Context, money: u64) -> Result<(), DepositError> {
        if !self.is_open {
            return Err(DepositError::Shut);
        }
        self.money = self.money.saturating_add(money);
        Ok(())
    }

    /// Returns the money of a refused deposit.
    #[command(4)]
    fn r#return(&mut self, _: &mut Context, money: u64) {
        self.money = self.money.saturating_add(money);
    }

    #[query(1)]
    fn balance(&self) -> u64 {
        self.money
    }
}

refusals! {
    /// Why a payment is refused.
    pub PayError {
        Poor => 409 "sim_poor" "There is less money than that.",
    }
    /// Why money is refused.
    pub DepositError {
        Shut => 409 "sim_shut" "The vault is not open.",
    }
}

/// The initial balance of each open vault.
const MONEY: u64 = 1_000;

/// Pays back and forth between vaults, the last of which is shut.
#[derive(Debug)]
pub struct BankWorkload {
    clients: usize,
    vaults: u64,
}

impl BankWorkload {
    pub fn new(chance: &mut Rng) -> Self {
        let clients = chance.within(1..=8).try_into().expect("a few");
        Self { clients, vaults: chance.within(2..=24) }
    }
}

impl Workload for BankWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn ground(&mut self, _: &mut Rng) -> Vec<Call> {
        (0..self.vaults).map(|vault| Call::command(&vault, &Found { money: MONEY })).collect()
    }

    fn next(&mut self, _: usize, chance: &mut Rng) -> Option<Call> {
        let payer = chance.below(self.vaults);
        let count = chance.magnitude(1..=40);
        let others = (0..count).map(|_| chance.below(self.vaults + 1)).collect();
        let pay = Pay { others, each: chance.within(1..=MONEY) / count };
        Some(Call::command(&payer, &pay))
    }

    fn learn(&mut self, _: usize, _: &CallOutcome) -> Result<(), String> {
        Ok(())
    }

    /// The violation names no key, since only the sum can be checked.
    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let mut sum = 0;
        for vault in 0..self.vaults {
            sum += view.ask(&vault, &Balance {})?;
        }
        let shut = view.ask(&self.vaults, &Balance {})?;
        holds(shut == 0, || format!("the shut vault has {shut}"))?;
        let expected = self.vaults * MONEY;
        Ok(holds(sum == expected, || format!("there should be {expected}, and there is {sum}"))?)
    }
}
