use std::time::Duration;

use roost::prelude::*;
use roost::sim::TestCluster;

#[data]
#[derive(Default)]
pub struct Counter {
    count: u64,
    last: Option<u64>,
}

refusals! { pub AddError { Zero => 422 "zero" "Zero." } }

#[actor("counter", key = u64, expire_after = "1h")]
impl Counter {
    #[command(1)]
    fn add(&mut self, _: &mut Context, amount: u64) -> Result<u64, AddError> {
        if amount == 0 {
            return Err(AddError::Zero);
        }
        self.count += amount;
        Ok(self.count)
    }
    #[command(2)]
    fn relay(&mut self, cx: &mut Context, amount: u64) {
        cx.call_then(&9, &Add { amount }, &Added { plus: 1 });
        cx.run(&Charge { cents: 1 });
    }
    #[reply(3)]
    fn added(&mut self, _: &mut Context, outcome: Replied<Add>, plus: u64) {
        self.last = Some(outcome.unwrap_or(0) + plus);
    }
    #[query(1)]
    fn state(&self) -> Counter {
        self.clone()
    }
}

pub struct Bank;

#[activity("bank.charge", timeout = "5s", attempts = 2, per_second = 5)]
async fn charge(attempt: &Attempt, _bank: &Bank, cents: u64) -> Result<u64, Failure> {
    Ok(cents + u64::from(attempt.number))
}

#[activity("bank.remote")]
async fn remote(attempt: &Attempt, cents: u64) -> Result<(), Failure>;

#[data]
pub struct Go {
    amount: u64,
}

#[workflow("adding", key = u64, signals(1: Go), errors(AddError))]
async fn adding(wf: &Flow, first: u64) -> Result<u64, Problem> {
    wf.on_failure(&2, &Add { amount: 100 });
    wf.call(&1, &Add { amount: first }).await?;
    let go = wf.timeout(Duration::from_secs(5), wf.signal::<Go>()).await?;
    Ok(wf.call(&1, &Add { amount: go.amount }).await?)
}

fn service() -> Service {
    Service::new("test")
        .entity::<Counter>()
        .workflow::<Adding>()
        .activity::<Charge>()
        .activity::<Remote>()
}

#[test]
fn smoke() {
    let mut cluster = TestCluster::new(service);
    cluster.call(&5, &Relay { amount: 3 }).unwrap();
    assert_eq!(cluster.ask(&5, &State {}).unwrap().last, Some(4));
    cluster.call(&1, &Adding { first: 2 }).unwrap();
    cluster.call(&2, &Adding { first: 2 }).unwrap();
    cluster.call(&1, &Go { amount: 3 }).unwrap();
    assert_eq!(cluster.ask(&1, &Adding::result()), Ok(7));
    cluster.advance(Duration::from_secs(6));
    assert_eq!(cluster.ask(&2, &State {}).unwrap().count, 100);
    cluster.advance(Duration::from_hours(24 * 8));
    assert_eq!(cluster.ask(&2, &State {}).unwrap().count, 0);
    assert!(cluster.ask(&2, &Adding::show()).is_err());
}
