//! A real server. Each test leaves some megabytes there, below a prefix of its own.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use fdb::port::FdbDatabasePort;
use tokio::runtime::Runtime;

use crate::rate;
use crate::suite::{check_largest_record, check_prefixes, conform, open};

/// The database, and a name that no earlier run has had.
fn database() -> Option<(Arc<dyn FdbDatabasePort>, String)> {
    let file = testkit::tool("ROOST_TEST_FDB_CLUSTER_FILE")?;
    Some((
        fdb_client::open(file.as_ref()).unwrap(),
        format!("test-{:x}", RandomState::new().hash_one(0)),
    ))
}

#[test]
fn it_conforms() {
    let (Some((database, name)), runtime) = (database(), Runtime::new().unwrap()) else { return };
    for cache_bytes in [0, 1 << 30] {
        let fdb = runtime.block_on(open(
            Arc::clone(&database),
            &format!("{name}-{cache_bytes}"),
            cache_bytes,
        ));
        conform(&runtime, &fdb);
    }
}

#[tokio::test]
async fn it_keeps_prefixes_apart_and_takes_the_largest_record() {
    let Some((database, name)) = database() else { return };
    check_prefixes(Arc::clone(&database), &name).await;
    check_largest_record(&open(database, &name, 0).await).await;
}

#[tokio::test]
async fn it_serves_commands() {
    let Some((database, name)) = database() else { return };
    rate::measure(&open(database, &name, 1 << 30).await).await;
}
