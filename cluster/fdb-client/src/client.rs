//! The port of transactions, on the crate `foundationdb`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::transaction::{Range, ScanOrder};
use fdb::port::{
    FdbDatabasePort, FdbErrorCode, FdbMutation, FdbRangePage, FdbTransactionPort, ReadIsolation,
    ReadVersionPriority,
};
use foundationdb::options::{ConflictRangeType, StreamingMode, TransactionOption};
use foundationdb::{FdbError, RangeOption};
use futures::future::BoxFuture;

use crate::library;

struct FdbClient(foundationdb::Database);

struct FdbTransaction(foundationdb::Transaction);

/// Opens the database of a cluster file. It does not wait for a server.
///
/// # Errors
///
/// The client library or the file is missing or invalid. The text begins with a code, and says what to do.
pub fn open(cluster_file: &Path) -> Result<Arc<dyn FdbDatabasePort>, String> {
    library::start()?;
    let refused = |why: &str| {
        format!(
            "ledger_cluster_file: {}: {why}. Name a copy of FoundationDB's fdb.cluster.",
            cluster_file.display()
        )
    };
    let path = cluster_file
        .to_str()
        .filter(|it| !it.contains('\0'))
        .ok_or_else(|| refused("it is no path"))?;
    let database = foundationdb::Database::new(Some(path)).map_err(|it| refused(it.message()))?;
    Ok(Arc::new(FdbClient(database)))
}

fn code(error: FdbError) -> FdbErrorCode {
    FdbErrorCode(error.code())
}

impl FdbDatabasePort for FdbClient {
    fn begin(
        &self,
        priority: ReadVersionPriority,
        timeout: Duration,
    ) -> Result<Box<dyn FdbTransactionPort>, FdbErrorCode> {
        let transaction = self.0.create_trx().map_err(code)?;
        let timeout = TransactionOption::Timeout(timeout.as_millis().try_into().expect("seconds"));
        let batch =
            (priority == ReadVersionPriority::Batch).then_some(TransactionOption::PriorityBatch);
        for option in [TransactionOption::ReadYourWritesDisable, timeout].into_iter().chain(batch) {
            transaction.set_option(option).map_err(code)?;
        }
        Ok(Box::new(FdbTransaction(transaction)))
    }
}

impl FdbTransactionPort for FdbTransaction {
    fn read(
        &self,
        range: &Range,
        bytes: usize,
        isolation: ReadIsolation,
    ) -> BoxFuture<'_, Result<FdbRangePage, FdbErrorCode>> {
        let options = RangeOption {
            limit: Some(range.limit),
            target_bytes: bytes,
            mode: StreamingMode::WantAll,
            reverse: range.order == ScanOrder::Down,
            ..RangeOption::from((&range.from[..], &range.to[..]))
        };
        let read = self.0.get_range(&options, 1, isolation == ReadIsolation::Snapshot);
        Box::pin(async move {
            let values = read.await.map_err(code)?;
            let rows = values
                .iter()
                .map(|it| (Bytes::copy_from_slice(it.key()), Bytes::copy_from_slice(it.value())));
            Ok(FdbRangePage { rows: rows.collect(), has_more: values.more() })
        })
    }

    fn commit(
        self: Box<Self>,
        mutations: Vec<FdbMutation>,
        guard: Vec<u8>,
    ) -> BoxFuture<'static, Result<(), FdbErrorCode>> {
        Box::pin(async move {
            let transaction = self.0;
            for mutation in mutations {
                transaction
                    .set_option(TransactionOption::NextWriteNoWriteConflictRange)
                    .map_err(code)?;
                match mutation {
                    FdbMutation::Set(key, value) => transaction.set(&key, &value),
                    FdbMutation::Clear(key) => transaction.clear(&key),
                    FdbMutation::ClearRange(from, to) => transaction.clear_range(&from, &to),
                }
            }
            let behind = [&guard[..], &[0]].concat();
            transaction
                .add_conflict_range(&guard, &behind, ConflictRangeType::Write)
                .map_err(code)?;
            transaction.commit().await.map(drop).map_err(|it| code(*it))
        })
    }
}
