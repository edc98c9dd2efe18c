//! Concurrent work in lanes: each lane processes its items in order.

use std::collections::BTreeSet;

use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::ImportError;

/// Processes all `items`. Those of one owner share a lane and keep their order; `report` is called for each finished
/// one. The first error aborts the rest.
pub async fn run<T, W>(
    items: impl Iterator<Item = usize>,
    lane_of: impl Fn(usize) -> usize,
    work: impl Fn(usize) -> W + Clone + Send + 'static,
    mut report: impl FnMut(usize, T) -> Result<(), ImportError>,
) -> Result<(), ImportError>
where
    T: Send + 'static,
    W: Future<Output = Result<T, ImportError>> + Send,
{
    let mut lanes: Vec<Vec<usize>> = Vec::new();
    for item in items {
        let lane = lane_of(item);
        lanes.resize_with(lanes.len().max(lane + 1), Vec::new);
        lanes[lane].push(item);
    }
    let (sender, mut results) = mpsc::channel(lanes.len().max(1));
    let mut running = JoinSet::new();
    for lane in lanes {
        let (work, sender) = (work.clone(), sender.clone());
        running.spawn(async move {
            for item in lane {
                let result = work(item).await;
                let is_over = result.is_err();
                if sender.send((item, result)).await.is_err() || is_over {
                    return;
                }
            }
        });
    }
    drop(sender);
    while let Some((item, result)) = results.recv().await {
        report(item, result?)?;
    }
    Ok(())
}

/// Tracks the end of the contiguous prefix of finished items.
#[derive(Debug)]
pub struct Watermark {
    low: usize,
    above: BTreeSet<usize>,
}

impl Watermark {
    /// Everything before number `low` is done.
    pub fn new(low: usize) -> Self {
        Self { low, above: BTreeSet::new() }
    }

    /// Adds a finished item, and returns the number before which all are finished.
    pub fn add(&mut self, item: usize) -> usize {
        self.above.insert(item);
        while self.above.remove(&self.low) {
            self.low += 1;
        }
        self.low
    }
}
