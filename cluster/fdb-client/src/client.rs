//! The port of transactions, on the crate `foundationdb`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::transaction::{Order, Range};
use fdb::port::{Database, Error, Isolation, Mutation, Page, Priority, Transaction};
use foundationdb::options::{ConflictRangeType, StreamingMode, TransactionOption};
use foundationdb::{FdbError, RangeOption};
use futures::future::BoxFuture;

use crate::library;

struct Client(foundationdb::Database);

struct FdbTransaction(foundationdb::Transaction);

/// Opens the database of a cluster file. It does not wait for a server.
///
/// # Errors
///
/// The client library or the file is missing or invalid. The text begins with a code, and says what to do.
pub fn open(cluster_file: &Path) -> Result<Arc<dyn Database>, String> {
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
    Ok(Arc::new(Client(database)))
}

fn code(error: FdbError) -> Error {
    Error(error.code())
}

impl Database for Client {
    fn begin(&self, priority: Priority, timeout: Duration) -> Result<Box<dyn Transaction>, Error> {
        let transaction = self.0.create_trx().map_err(code)?;
        let timeout = TransactionOption::Timeout(timeout.as_millis().try_into().expect("seconds"));
        let batch = (priority == Priority::Batch).then_some(TransactionOption::PriorityBatch);
        for option in [TransactionOption::ReadYourWritesDisable, timeout].into_iter().chain(batch) {
            transaction.set_option(option).map_err(code)?;
        }
        Ok(Box::new(FdbTransaction(transaction)))
    }
}

impl Transaction for FdbTransaction {
    fn read(
        &self,
        range: &Range,
        bytes: usize,
        isolation: Isolation,
    ) -> BoxFuture<'_, Result<Page, Error>> {
        let options = RangeOption {
            limit: Some(range.limit),
            target_bytes: bytes,
            mode: StreamingMode::WantAll,
            reverse: range.order == Order::Down,
            ..RangeOption::from((&range.from[..], &range.to[..]))
        };
        let read = self.0.get_range(&options, 1, isolation == Isolation::Snapshot);
        Box::pin(async move {
            let values = read.await.map_err(code)?;
            let rows = values
                .iter()
                .map(|it| (Bytes::copy_from_slice(it.key()), Bytes::copy_from_slice(it.value())));
            Ok(Page { rows: rows.collect(), has_more: values.more() })
        })
    }

    fn commit(
        self: Box<Self>,
        mutations: Vec<Mutation>,
        guard: Vec<u8>,
    ) -> BoxFuture<'static, Result<(), Error>> {
        Box::pin(async move {
            let transaction = self.0;
            for mutation in mutations {
                transaction
                    .set_option(TransactionOption::NextWriteNoWriteConflictRange)
                    .map_err(code)?;
                match mutation {
                    Mutation::Set(key, value) => transaction.set(&key, &value),
                    Mutation::Clear(key) => transaction.clear(&key),
                    Mutation::ClearRange(from, to) => transaction.clear_range(&from, &to),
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
