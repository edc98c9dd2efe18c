//! A temporary cluster with accounts, feeds, conversations, sockets and stores.

use std::sync::Arc;
use std::time::Duration;

use axum::http::Method;
use serde_json::json;
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep};

use super::requests::{Callers, MEMBERS, ONLINE_MAX, SiteMember, text};
use crate::import::{Account, Graph};
use crate::progress::BenchProgress;
use crate::served::audience::SubscriberPool;
use crate::served::chat::gather;
use crate::served::files::failed;
use crate::served::keys::Stores;
use crate::served::load::{self, PreparedRequest};
use crate::served::map::terms;
use crate::served::publishing::people;
use crate::served::spawned::SpawnedCluster;
use crate::served::target::{ServedError, Target, TargetCluster};

/// Accounts that each account follows.
const FOLLOWS: usize = 8;

/// Initial posts of each account: enough to fill the first page of every feed.
const POSTS: usize = 3;

/// Initial posts that are sent at once.
const POSTS_IN_FLIGHT: usize = 16;

/// Number in the handle of the popular author, above those of the site's accounts. Its followers come after it.
const AUTHOR_NUMBER: u64 = 100_000;

/// Poll interval for the CPU time of the nodes.
const FIXTURE_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Most CPU time of an idle cluster in that interval.
const IDLE_CPU_MAX: Duration = Duration::from_millis(100);

/// The cluster and its clients.
pub(super) struct Fixture {
    /// The users of the site.
    pub(super) site: Arc<Callers>,
    /// The busy client, with an account, a conversation and a store of its own.
    pub(super) busy: Arc<Callers>,
    /// The popular author, once a case has needed it.
    author: OnceCell<Arc<Callers>>,
    /// The sockets on each node.
    audiences: Vec<SubscriberPool>,
    stores: Stores,
    cluster: TargetCluster,
    /// Sum of the Raft terms before the first case.
    initial_terms: u64,
}

impl Fixture {
    /// Starts and fills the cluster. The number of accounts is rounded up to whole conversations.
    pub(super) async fn start(
        target: &Target,
        count: usize,
        progress: &BenchProgress,
    ) -> Result<Self, ServedError> {
        let (stores, cluster) = Stores::start(target, "single", progress).await?;
        let urls: Vec<_> = cluster.map.urls.values().cloned().collect();
        let count = count.next_multiple_of(MEMBERS);
        let accounts = people(&ring(count + MEMBERS), &cluster, progress).await?;

        progress.begin("filling feeds and joining conversations");
        let posts: Vec<_> =
            accounts.iter().cycle().take(POSTS * accounts.len()).map(post).collect();
        load::all(&urls, POSTS_IN_FLIGHT, &posts).await?;
        let mut members = Vec::new();
        for group in accounts.chunks(MEMBERS) {
            let room = gather(&urls, group).await.map_err(failed)?;
            members.extend(group.iter().map(|it| SiteMember {
                token: it.token.clone(),
                conversation: room.conversation.clone(),
            }));
        }
        let neighbour = members.drain(count..).take(1).collect();

        let (online, mut audiences) = (&accounts[..count.min(ONLINE_MAX)], Vec::new());
        for (group, node) in online.chunks(online.len().div_ceil(urls.len())).zip(urls.chunks(1)) {
            let channel = |it: &Account| format!("chat:{}", it.user);
            audiences.push(SubscriberPool::open_at(node, None, group, channel, progress).await?);
        }
        let callers = |members, store| {
            let operator_token = cluster.token.clone();
            Arc::new(Callers { urls: urls.clone(), members, store, operator_token })
        };
        let site = callers(members, stores.create("site", None).await?);
        let busy = callers(neighbour, stores.create("busy", None).await?);
        let initial_terms = terms(&urls[0], &cluster.token).await?;
        Ok(Self { site, busy, author: OnceCell::new(), audiences, stores, cluster, initial_terms })
    }

    /// Returns an author and the last follower that a post reaches. The first call creates all their accounts.
    pub(super) async fn author(
        &self,
        followers: u32,
        progress: &BenchProgress,
    ) -> Result<&Arc<Callers>, ServedError> {
        let create = Box::pin(async {
            let accounts = people(&star(followers), &self.cluster, progress).await?;
            // Posts are pushed in the order of user ids.
            let last = accounts[1..].iter().max_by_key(|it| &it.user).expect("there is a follower");
            let members = [&accounts[0], last]
                .map(|it| SiteMember { token: it.token.clone(), conversation: String::new() });
            Ok::<_, ServedError>(Arc::new(Callers {
                members: members.into(),
                ..Callers::clone(&self.busy)
            }))
        });
        self.author.get_or_try_init(|| create).await
    }

    /// Returns the processes of the nodes.
    pub(super) fn nodes(&self) -> &SpawnedCluster {
        &self.stores.spawned
    }

    /// Counts the elections since the cluster was filled, unless the first node does not answer.
    pub(super) async fn elections(&self) -> Option<u64> {
        terms(&self.site.urls[0], &self.cluster.token).await.ok()?.checked_sub(self.initial_terms)
    }

    /// Waits until the nodes have worked off the backlog of earlier load, at most for `timeout`.
    pub(super) async fn settle(&self, timeout: Duration) {
        let deadline = Instant::now() + timeout;
        while Instant::now() < deadline {
            let before = self.stores.cpu();
            sleep(FIXTURE_POLL_INTERVAL).await;
            if self.stores.cpu() <= before + IDLE_CPU_MAX {
                break;
            }
        }
    }

    /// Counts the chat messages that the sockets have received.
    pub(super) fn deliveries(&self) -> u64 {
        self.audiences.iter().map(SubscriberPool::received).sum()
    }

    /// Stops the cluster. Returns the number of sockets that were disconnected or saw a gap.
    pub(super) async fn stop(self) -> u64 {
        let mut broken = 0;
        for audience in self.audiences {
            broken += audience.leave().await.iter().filter(|it| it.is_broken).count() as u64;
        }
        broken
    }
}

/// Builds a graph in which each account follows the next ones.
fn ring(count: usize) -> Graph {
    let edges = |from: usize| (1..=FOLLOWS).map(move |step| (from, (from + step) % count));
    let mut follows: Vec<_> = (0..count).flat_map(edges).collect();
    follows.sort_unstable();
    Graph { people: (0..count as u64).collect(), follows }
}

/// Builds a graph in which all other accounts follow the first one.
fn star(followers: u32) -> Graph {
    let people: Vec<_> = (AUTHOR_NUMBER..=AUTHOR_NUMBER + u64::from(followers)).collect();
    let follows = (1..people.len()).map(|from| (from, 0)).collect();
    Graph { people, follows }
}

fn post(author: &Account) -> PreparedRequest {
    let (path, body) = ("/v2/posts".to_owned(), json!({ "body": text() }).to_string());
    PreparedRequest { method: Method::POST, path, token: author.token.clone(), body }
}
