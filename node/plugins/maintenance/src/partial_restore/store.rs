//! Import of a key-value store.

use std::iter::from_fn;

use backup::{ProgressReporter, SOURCE_UNKNOWN};
use blobs::ObjectClient;
use entity::{Id, Key, Problem, RequestContext};
use futures::{TryStreamExt, stream};
use runtime::client::address;
use stores::stores::api::{
    Binary, CATALOG, Finish, ImportPartition, ImportStore, StoreCatalog, StoreImportStep,
    StoreName, StorePartition, StorePartitionId, TransactionCoordinator,
};
use stores::stores::{Prepared, Stores, Transactions, coordinator_of};

use crate::partial_restore::extract::{BackupExtract, count, damaged};
use crate::partial_restore::lease::{BATCH_BYTES, LEASE_SECONDS, leased, send};

/// Overhead of a row in a command besides its key and value, in bytes, rounded up.
const ROW_BYTES: usize = 24;

/// Commands that are under way at once, so that they share syncs.
const BATCHES_AT_ONCE: usize = 4;

/// Restores the store `old` as `name`. Returns what it has left out.
pub(crate) async fn restore(
    objects: &ObjectClient,
    extract: &mut BackupExtract<'_>,
    old: &StoreName,
    name: &StoreName,
) -> Result<Vec<String>, Problem> {
    let (cx, catalog, at) =
        (&objects.client().context(), address::<StoreCatalog>(&CATALOG), extract.moment.at);
    extract.load(std::slice::from_ref(&catalog)).await?;
    let store = extract.get::<Stores>(&catalog, old)?.ok_or_else(|| {
        SOURCE_UNKNOWN.because(format!("There was no store {old} at {at}. Try another --until."))
    })?;
    if store.budget.is_some() {
        return Err(SOURCE_UNKNOWN.because(format!("{old} is volatile: no backup has its keys.")));
    }
    let first = StorePartitionId { store: objects.id(), ..store.first() };
    let step =
        async |step| send(cx, &CATALOG, ImportStore { store: name.clone(), first, step }).await;
    step(StoreImportStep::Begin(LEASE_SECONDS)).await?;
    let import = async {
        copy(cx, extract, store.first(), first).await?;
        step(StoreImportStep::End).await
    };
    leased(async |seconds| step(StoreImportStep::Renew(seconds)).await, import).await?;
    Ok(vec!["its access keys, which are for the old name".to_owned()])
}

/// Fills all partitions of a new store.
async fn copy(
    cx: &RequestContext,
    extract: &mut BackupExtract<'_>,
    old: StorePartitionId,
    new: StorePartitionId,
) -> Result<(), Problem> {
    let sources: Vec<_> = old.siblings().map(|it| address::<StorePartition>(&it)).collect();
    extract.load(&sources).await?;
    let total = count(sources.iter().flat_map(|it| extract.rows(it, &[])))?;
    let progress = &ProgressReporter::new(extract.report, "restoring rows", total);
    let mut prepared = Vec::new();
    for (source, partition) in sources.iter().zip(new.siblings()) {
        let mut rows = extract.rows(source, &[]).peekable();
        let batches = from_fn(|| {
            rows.peek()?;
            let mut bytes = 0;
            let batch = from_fn(|| {
                let (is_first, next) = (bytes == 0, rows.peek()?.as_ref());
                bytes += next.map_or(0, |(key, row)| key.len() + row.len() + ROW_BYTES);
                rows.next_if(|_| is_first || bytes <= BATCH_BYTES)
            });
            Some(batch.collect::<Result<Vec<_>, _>>())
        });
        let sent = stream::iter(batches).try_for_each_concurrent(BATCHES_AT_ONCE, |rows| {
            progress.add(rows.len());
            let rows =
                rows.iter().map(|(key, it)| (key[0], Binary(key[1..].into()), Binary(it.to_vec())));
            send(cx, &partition, ImportPartition::Rows(rows.collect()))
        });
        sent.await?;
        if let Some(head) = extract.head(source)? {
            send(cx, &partition, ImportPartition::Head(Binary(head.into()))).await?;
        }
        for row in extract.table::<Prepared>(source, &[]) {
            let id = Id::from_bytes(&row?.0.to_bytes()).ok_or_else(damaged::<Prepared>)?;
            prepared.push((partition, id));
        }
    }
    // The cut is consistent: a transaction that any partition had applied was decided by then.
    let coordinator = |id| address::<TransactionCoordinator>(&coordinator_of(id));
    let mut coordinators: Vec<_> = prepared.iter().map(|it| coordinator(it.1)).collect();
    coordinators.sort();
    coordinators.dedup();
    extract.load(&coordinators).await?;
    for (partition, id) in prepared {
        let transaction = extract.get::<Transactions>(&coordinator(id), &id)?;
        let is_committed = transaction.is_some_and(|it| it.is_committed());
        send(cx, &partition, ImportPartition::Finish(Finish { id, is_committed })).await?;
    }
    Ok(())
}
