//! The part for operators and browsers, and the routes that pause the cluster.

use std::sync::Arc;

use blob_store::BlobSource;
use cluster::meta::api::MoveError;
use cluster::meta::entity::SetPause;
use config::{Config, SettingError};
use entity::Method::{Get, Put};
use entity::{Permission, Problem, Refusal};
use futures::StreamExt;
use gateway::action::{ActionSpec, EmptyBody, change_meta};
use gateway::part::{Mount, OpenError, Part};
use gateway::status::StatusChannel;
use runtime::client::Client;

use crate::console::{CHANNEL, ClusterStatus, StatusPoller};
use crate::{index, ledger, load, moves, pages, placement, shards};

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
        crate::entities::routes::add(node);
        crate::entities::listing::add(node);
        crate::entities::workflows::add(node);
        add(node);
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

pub(crate) fn add(node: &mut Mount<'_>) {
    let client = &Arc::new(node.gateway.client.clone());
    let (path, problems) = ("/v2/operator/pause", MoveError::PROBLEMS);
    let action = |name, method, summary| ActionSpec { name, method, path, summary, problems };

    let permission = Permission::of("cluster").metrics().essential().naming(&["is_paused"]);
    node.permit(permission, &["ReadPause", "SetPause"]);
    let summary = "Shows whether the cluster is paused.";
    node.action(&action("ReadPause", Get, summary), client, |client, _, EmptyBody {}| async move {
        Ok(SetPause { is_paused: client.router().metadata().is_paused })
    });
    let summary = "Pauses or resumes all timers, jobs, functions and notifications of alerts.";
    node.action(&action("SetPause", Put, summary), client, set);
}

async fn set(client: Arc<Client>, _: String, set: SetPause) -> Result<SetPause, Problem> {
    change_meta(&client, &set, |it| it.is_paused == set.is_paused).await?;
    Ok(set)
}
