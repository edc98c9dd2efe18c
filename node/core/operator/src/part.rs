//! The part for operators and browsers.

use std::sync::Arc;

use blob_store::BlobSource;
use config::{Config, SettingError};
use entity::Permission;
use futures::StreamExt;
use gateway::part::{Mount, OpenError, Part};
use gateway::status::StatusChannel;

use crate::console::{CHANNEL, ClusterStatus, StatusPoller};
use crate::{index, ledger, load, moves, pages, pause, placement, shards};

/// Health checks, metrics and the routes of operators. It shows the figures of the parts before it, and provides the
/// console's [`StatusChannel`].
#[derive(Debug)]
pub struct Operator;

impl Part for Operator {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        pages::add_public(node);
        pages::add_private(node);
        moves::add(node);
        if node.find::<BlobSource>().is_none() {
            placement::report_no_blobs(&node.gateway.client);
        }
        shards::add(node);
        crate::entities::add(node);
        pause::add(node);
        crate::resealing::add(node);
        load::measure(&node.gateway.client);
        index::add(node);
        ledger::add_figures(node);
        node.workers.push(gateway::job_runner::probe::worker());

        let schema = ClusterStatus::schema(&mut node.description.generator, &node.figures);
        let (client, figures) = (node.gateway.client.clone(), node.figures.clone());
        node.provide(StatusChannel {
            name: CHANNEL,
            permission: Permission::of("cluster").metrics(),
            description: "How the whole cluster is doing, every second.",
            schema,
            observe: Arc::new(move || {
                StatusPoller::new(client.clone(), figures.clone()).into_stream().boxed()
            }),
        });
        Ok(())
    }
}
