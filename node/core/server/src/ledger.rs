//! `FoundationDB` as the ledger of a node, by its settings.

use std::sync::Arc;

use boot::assembly::DataDirIdentity;
use config::Config;
use fdb::port::Database;
use fdb::{Fdb, RegisterError};
#[cfg(feature = "foundationdb")]
use fdb_client::open;
use tokio::runtime::Builder;

use crate::launch::LaunchError;

#[cfg(not(feature = "foundationdb"))]
fn open(_: &std::path::Path) -> Result<Arc<dyn Database>, String> {
    Err("ledger_not_built: this program was built without FoundationDB. Install libclang, and build it with \
         `cargo build --release --features foundationdb`."
        .to_owned())
}

/// Loads the client library and reads the cluster file, if the settings name one.
pub(crate) fn database(config: &Config) -> Result<Option<Arc<dyn Database>>, LaunchError> {
    config.foundationdb.as_deref().map(open).transpose().map_err(LaunchError::Ledger)
}

/// Checks that the prefix is that of the stamp's cluster. A node that has served before starts even while the database
/// is unreachable: each claim checks it again.
pub(crate) fn register(
    database: Arc<dyn Database>,
    config: &Config,
    stamp: &DataDirIdentity,
) -> Result<Fdb, LaunchError> {
    let cluster = (stamp.foundationdb.as_deref().unwrap_or_default(), config.cluster.as_str());
    let cache_bytes = usize::try_from(config.memory_shares().rows_mib << 20).unwrap_or(usize::MAX);
    let fdb = Fdb::new(database, &config.ledger_prefix, cluster, cache_bytes);
    let runtime = Builder::new_current_thread().enable_time().build();
    let runtime = runtime.map_err(|error| LaunchError::Io("a runtime".to_owned(), error))?;
    let has_served = stamp.starts.heard > 0;
    match runtime.block_on(fdb.register(stamp.founding.is_some() && !has_served)) {
        Ok(()) => Ok(fdb),
        Err(RegisterError::Unavailable(_)) if has_served => Ok(fdb),
        Err(error) => Err(LaunchError::Ledger(error.to_string())),
    }
}
