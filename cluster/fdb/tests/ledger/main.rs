//! The ledger on the model of `FoundationDB`, and on a real server if `ROOST_TEST_FDB_CLUSTER_FILE` names one.
#![expect(clippy::unwrap_used, reason = "a test")]

mod faults;
mod rate;
mod real;
mod suite;
