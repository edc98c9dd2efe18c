//! Intake: the events that come to a node at about one time become one batch, an object. They are acknowledged when it is stored.

use std::time::Duration;

use entity::Problem;
use files::objects::api::Condition;
use gateway::problem::OVERLOADED;
use tasks::Shared;
use tokio::sync::{Notify, oneshot};
use tokio::time::sleep;

use crate::bucket::bytes_of;
use crate::event::COLUMNS;
use crate::parquet_io::{Row, Table};
use crate::part::{WarehouseNode, failed};

/// Shortest time from one batch of a node to the next. It bounds the objects that a load has to read.
const BATCH_INTERVAL: Duration = Duration::from_millis(50);

/// Memory of the rows that wait for the next batch, in bytes, from which on no more are taken.
const WAITING_BYTES_MAX: usize = 32 << 20;

/// The rows that wait, and their senders.
#[derive(Default)]
pub(crate) struct EventIntake {
    waiting: Shared<IntakeBatch>,
    arrived: Notify,
}

#[derive(Default)]
struct IntakeBatch {
    rows: Vec<Row>,
    bytes: usize,
    senders: Vec<oneshot::Sender<Result<(), Problem>>>,
}

impl EventIntake {
    /// Stores the rows of events durably. After an error they may be stored all the same.
    pub(crate) async fn store(&self, rows: Vec<Row>) -> Result<(), Problem> {
        if rows.is_empty() {
            return Ok(());
        }
        let ((sender, stored), bytes) = (oneshot::channel(), bytes_of(&rows));
        self.waiting.with(|batch| {
            if batch.bytes >= WAITING_BYTES_MAX {
                return Err(OVERLOADED.because("Too many events wait to be stored. Try again."));
            }
            batch.rows.extend(rows);
            batch.bytes += bytes;
            batch.senders.push(sender);
            Ok(())
        })?;
        self.arrived.notify_one();
        stored.await.map_err(failed)?
    }

    /// Writes batches until the node ends.
    pub(crate) async fn write_batches(&self, running: &WarehouseNode) {
        loop {
            self.arrived.notified().await;
            let IntakeBatch { rows, senders, .. } = self.waiting.with(std::mem::take);
            if rows.is_empty() {
                continue;
            }
            let (pause, stored) = (sleep(BATCH_INTERVAL), write(running, rows).await);
            for sender in senders {
                // A client that has gone sends its events again.
                sender.send(stored.clone()).ok();
            }
            pause.await;
        }
    }
}

async fn write(running: &WarehouseNode, rows: Vec<Row>) -> Result<(), Problem> {
    let (settings, key) = (running.settings().await?, running.objects.id().to_string());
    let table = Table::new(COLUMNS, rows);
    running.batches(&settings).interactive().write(&key, table, Vec::new(), Condition::Any).await
}
