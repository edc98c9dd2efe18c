//! A test and a simulation. Both run in this process, on virtual time.

use roost::sim::{Call, Simulation, TestCluster};

use crate::stock::{self, Add, Count, Sell, SellError};

#[test]
fn stock_survives_a_restart_and_sells_out() {
    let (mut cluster, tea) = (TestCluster::new(stock::service), "tea".to_owned());
    assert_eq!(cluster.call(&tea, &Add { count: 2 }), Ok(2));
    cluster.restart();
    assert_eq!(cluster.call(&tea, &Sell { count: 2 }), Ok(0));
    assert_eq!(cluster.call(&tea, &Sell { count: 1 }), Err(SellError::OutOfStock { left: 0 }));
}

#[test]
fn stock_adds_up_under_faults() {
    Simulation::new(stock::service)
        .workload(|rng, _| {
            let (tea, count) = ("tea".to_owned(), rng.range(1..=5));
            match rng.flips() {
                true => Call::command(&tea, &Add { count }),
                false => Call::command(&tea, &Sell { count }),
            }
        })
        .invariant("nothing is lost or oversold", |view, history| {
            let added: u32 = history.commands::<Add>().map(|(_, add, _)| add.count).sum();
            let sales = history.commands::<Sell>().filter(|(_, _, outcome)| outcome.is_ok());
            let sold: u32 = sales.map(|(_, sell, _)| sell.count).sum();
            assert!(sold <= added, "{sold} of {added} were sold");
            assert_eq!(view.ask(&"tea".to_owned(), &Count {}), Ok(i64::from(added - sold)));
        })
        .seeds(0..100)
        .run();
}
