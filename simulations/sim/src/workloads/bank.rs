//! A bank: what one account pays, others get or it gets back. No money is made or lost.

use entity::{Answer, Context, Entity, Handle, Never, contract, data, refusals};
use workload::{Call, Done, View, Workload, Wrong, holds};

use crate::chance::Rng;

contract! {
    /// The family of vaults.
    pub Vaults(u64) "sim.vault" = 60_002 {
        commands {
            1: Found -> (),
            2: Pay -> u64 | PayError,
            3: Deposit -> () | DepositError,
            4: Return -> (),
        }
        queries {
            1: Balance -> u64,
        }
    }
}

/// Some money.
#[data]
#[derive(Default)]
pub struct Vault {
    is_open: bool,
    money: u64,
}

impl Entity for Vault {
    type Kind = Vaults;
    type Tables = ();
}

/// Opens a vault with some money in it.
#[data]
pub struct Found {
    /// How much.
    pub money: u64,
}

impl Handle<Found> for Vault {
    fn handle(&mut self, found: Found, _: &mut Context<'_, Self>) -> Result<(), Never> {
        (self.is_open, self.money) = (true, found.money);
        Ok(())
    }
}

/// Pays each of some others.
#[data]
pub struct Pay {
    /// Whom.
    pub others: Vec<u64>,
    /// How much each of them gets.
    pub each: u64,
}

refusals! {
    /// Why nobody is paid.
    pub PayError {
        Poor => 409 "sim_poor" "There is less money than that.",
    }
}

impl Handle<Pay> for Vault {
    fn handle(&mut self, pay: Pay, cx: &mut Context<'_, Self>) -> Result<u64, PayError> {
        let all = pay.each * pay.others.len() as u64;
        self.money = self.money.checked_sub(all).ok_or(PayError::Poor)?;
        for other in &pay.others {
            cx.send_or(other, &Deposit { money: pay.each }, &Return { money: pay.each });
        }
        Ok(self.money)
    }
}

/// Brings money. A vault that is not open refuses it.
#[data]
pub struct Deposit {
    /// How much.
    pub money: u64,
}

refusals! {
    /// Why money is refused.
    pub DepositError {
        Shut => 409 "sim_shut" "The vault is not open.",
    }
}

impl Handle<Deposit> for Vault {
    fn handle(&mut self, command: Deposit, _: &mut Context<'_, Self>) -> Result<(), DepositError> {
        if !self.is_open {
            return Err(DepositError::Shut);
        }
        self.money = self.money.saturating_add(command.money);
        Ok(())
    }
}

/// Brings money back that was refused.
#[data]
pub struct Return {
    /// How much.
    pub money: u64,
}

impl Handle<Return> for Vault {
    fn handle(&mut self, command: Return, _: &mut Context<'_, Self>) -> Result<(), Never> {
        self.money = self.money.saturating_add(command.money);
        Ok(())
    }
}

/// Asks for the money.
#[data]
pub struct Balance {}

impl Answer<Balance> for Vault {
    fn answer(&self, _: Balance, _: &Context<'_, Self>) -> Result<u64, Never> {
        Ok(self.money)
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
    /// Some clients, some vaults.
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

    fn learn(&mut self, _: usize, _: &Done) -> Result<(), String> {
        Ok(())
    }

    /// No key is wrong when money is: it is the sum.
    fn check(&mut self, view: &mut View<'_>) -> Result<(), Wrong> {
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
