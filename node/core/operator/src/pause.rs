//! Routes for the pause of the cluster, with which a drill begins.

use std::sync::Arc;

use cluster::meta::api::MoveError;
use cluster::meta::pause::SetPause;
use entity::Method::{Get, Put};
use entity::{Permission, Problem, Refusal};
use gateway::action::{Action, Nothing, change_meta};
use gateway::part::Mount;
use runtime::client::Client;

pub(crate) fn add(node: &mut Mount<'_>) {
    let client = &Arc::new(node.gateway.client.clone());
    let (path, problems) = ("/v2/operator/pause", MoveError::PROBLEMS);
    let action = |name, method, summary| Action { name, method, path, summary, problems };

    let permission = Permission::of("cluster").metrics().essential().naming(&["is_paused"]);
    node.permit(permission, &["ReadPause", "SetPause"]);
    let summary = "Shows whether the cluster is paused.";
    node.action(&action("ReadPause", Get, summary), client, |client, _, Nothing {}| async move {
        Ok(SetPause { is_paused: client.router().roster().is_paused })
    });
    let summary = "Pauses or resumes all timers, jobs, functions and notifications of alerts.";
    node.action(&action("SetPause", Put, summary), client, set);
}

async fn set(client: Arc<Client>, _: String, set: SetPause) -> Result<SetPause, Problem> {
    change_meta(&client, &set, |it| it.is_paused == set.is_paused).await?;
    Ok(set)
}
