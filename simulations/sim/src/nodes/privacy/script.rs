//! The course of the privacy workload: random changes, or a fixed script. The script puts a secret behind each access
//! check, and the readers then try every route and channel, so that a missing check is detected with any seed.

use std::rc::Rc;

use futures::future::join_all;
use tokio::task::spawn_local;

use super::model::UserIndex;
use super::posting::PostChoices;
use super::site::{PrivacyReader, PrivacySite, USERS, blame};
use super::writer::PrivacyWriter;
use crate::chance::Probability;
use crate::finding::Oracle;
use crate::nodes::cluster::NodeWorld;

const AUTHOR: UserIndex = 0;
const FORMER_FOLLOWER: UserIndex = 1;
const BLOCKED: UserIndex = 2;
const STRANGER: UserIndex = 3;
const READERS: [UserIndex; 3] = [STRANGER, BLOCKED, FORMER_FOLLOWER];

impl PrivacySite {
    /// Lets the users write and read until the faults are over.
    pub(in crate::nodes) async fn run(self: Rc<Self>, world: Rc<NodeWorld>) {
        let mut writer = PrivacyWriter::new(&self, &world);
        let mut readers = Vec::new();
        let lived = async {
            writer.register().await?;
            if world.parts.plan.scenario.privacy_script {
                writer.run_script(&self, &world).await?;
            } else {
                writer.follow_most().await?;
                for user in 0..USERS {
                    readers.push(spawn_local(
                        PrivacyReader::new(&self, &world, user, "routes").ask_routes(),
                    ));
                    readers.push(spawn_local(
                        PrivacyReader::new(&self, &world, user, "channels").follow_channels(),
                    ));
                }
                writer.write().await?;
            }
            writer.check_nothing_is_withheld().await?;
            writer.check_search().await
        };
        if let Err(what) = lived.await {
            blame(&world, what);
        }
        for reader in readers {
            if reader.is_finished() {
                world.blame(Oracle::Panic.finds("a reader panicked"));
            }
            reader.abort();
        }
    }
}

impl PrivacyWriter<'_> {
    pub(super) async fn run_script(
        &mut self,
        site: &Rc<PrivacySite>,
        world: &Rc<NodeWorld>,
    ) -> Result<(), String> {
        self.write_secrets().await?;
        // The oracle still allows the earlier facts at the very moment at which they end.
        self.await_caches().await;
        let visitor = |user| PrivacyReader::new(site, world, user, "script");
        // Each reader has one connection that subscribes, and one that requests histories.
        let connections = READERS.into_iter().flat_map(|user| {
            [Probability::NEVER, Probability(1_000_000)]
                .map(|history| async move { visitor(user).listen(history).await })
        });
        let publish_live = async {
            self.await_caches().await;
            self.publish_draft(AUTHOR, PostChoices::default()).await?;
            self.await_caches().await;
            Ok::<(), String>(())
        };
        tokio::select! {
            biased;
            _ = join_all(connections) => {
                return Err("the connections of all readers ended".to_owned());
            }
            published = publish_live => published?,
        }
        for user in READERS.into_iter().chain([AUTHOR]) {
            visitor(user).ask_every_route().await;
        }
        Ok(())
    }

    async fn write_secrets(&mut self) -> Result<(), String> {
        let only_for = |it| PostChoices { visibility: Some(it), ..PostChoices::default() };
        self.follow_or_remove(FORMER_FOLLOWER, AUTHOR).await?;
        self.follow_or_remove(BLOCKED, STRANGER).await?;

        let public = self.publish_draft(AUTHOR, PostChoices::default()).await?;
        self.share(STRANGER).await?;
        let comment = PostChoices { below: Some(public), ..only_for("mentioned") };
        self.publish_draft(FORMER_FOLLOWER, comment).await?;

        let file = Some(self.add_file(AUTHOR).await?);
        self.publish_draft(AUTHOR, PostChoices { has_poll: true, file, ..only_for("followers") })
            .await?;

        let direct = PostChoices { mentioned: Some(FORMER_FOLLOWER), ..only_for("mentioned") };
        let direct = self.publish_draft(AUTHOR, direct).await?;
        self.edit(direct, Some(STRANGER)).await?;

        let offensive = self.publish_draft(AUTHOR, PostChoices::default()).await?;
        self.publish_draft(FORMER_FOLLOWER, PostChoices::default()).await?;
        // Feeds and the search index get the posts before readers lose access to them.
        self.await_caches().await;
        self.take_down_or_restore(offensive).await?;
        self.follow_or_remove(FORMER_FOLLOWER, AUTHOR).await?;
        self.block(AUTHOR, BLOCKED).await?;
        self.lock_or_unlock(FORMER_FOLLOWER).await?;
        self.await_caches().await;
        Ok(())
    }
}
