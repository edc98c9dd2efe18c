//! Data that the previous release did not record is backfilled once the upgrade is finalized.
//!
//! Covers: `migrations`, `posts`.

use cluster::slots::META;
use entity::Release;
use rig::{Rig, ask, quick};
use serde_json::json;
use testkit::until;

use super::files::{becomes, does};

/// Finalizes the upgrade, and waits until all shards write the new release.
pub(crate) async fn finalize(rig: &Rig) {
    let body = json!({ "release": Release::NEWEST.0 }).to_string();
    let request = || ask("PUT /v2/operator/release").token(&rig.operator).json(&body);
    until("it is finalized", async || rig.send(request()).await.status == 204).await;
    let are_new = async || {
        let mut shards = rig.client.router().all_hosted().into_iter().filter(|it| it.0 != META);
        shards.all(|(_, it)| it.release == Some(Release::NEWEST))
    };
    until("all shards write the new release", are_new).await;
}

#[tokio::test]
async fn earlier_posts_of_a_locked_account_become_private() {
    let rig = Rig::of_previous_release(&quick()).await;
    let ann = rig.register("ann").await;
    let post = does(&rig, &ann, "POST /v2/posts", json!({ "body": "Hi" })).await.field("post");
    does(&rig, &ann, "PATCH /v2/me/profile", json!({ "is_locked": true })).await;

    finalize(&rig).await;
    becomes(&rig, None, &[format!("/v2/posts/{post}")], 404).await;
    rig.stop().await;
}
