//! The temporary cluster of `roost-bench site`, and the requests of its users and of the busy client.

use std::sync::Arc;
use std::time::Duration;
use std::{io, mem};

use axum::http::{Method, StatusCode};
use boot::world;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep};

use crate::import::{Graph, ImportedAccount};
use crate::progress::BenchProgress;
use crate::served::connection::HttpLoadConnection;
use crate::served::files::failed;
use crate::served::keys::{Connection, Endpoint, Stores};
use crate::served::load::{self, PreparedRequest};
use crate::served::operator::{ServedError, terms};
use crate::served::realtime::{SubscriberPool, gather, people};
use crate::served::spawned::SpawnedCluster;
use crate::served::target::{TargetCluster, TargetOptions};

/// Members of a conversation.
const MEMBERS: usize = 4;

/// Accounts that chat under steady load: the members of 16 conversations.
const ONLINE_MAX: usize = 16 * MEMBERS;

/// Distinct words in posts, messages and searches.
const VOCABULARY: u64 = 200;

/// A script that only computes.
const SCRIPT: &str = "local sum = 0 for i = 1, 3000000 do sum = sum + i end return 1";

/// Each block of this size differs between uploads, which defeats deduplication.
const BLOCK_BYTES: usize = 4 << 10;

/// Poll interval for the arrival of a post in a feed.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy)]
pub(super) enum SiteRequestKind {
    Chat,
    /// A post of the first member, until it is in the feed of the second.
    Fanout,
    Feed,
    Job,
    /// Feed pages and chat messages of all accounts, in equal parts.
    Mixed,
    /// An `MSET` of this many keys.
    Mset(u32),
    Post,
    Script,
    Search,
    Set,
    /// An upload of this many bytes, and the deletion of its file.
    Upload(usize),
    /// A `SET` of this many bytes.
    Value(usize),
}

/// Addresses and credentials of the site's users, or of the busy client.
#[derive(Clone)]
pub(super) struct SiteCallers {
    pub(super) urls: Vec<String>,
    pub(super) members: Vec<SiteMember>,
    pub(super) store: Endpoint,
    /// Only the operator can enqueue probe jobs.
    pub(super) operator_token: String,
}

/// An account and its conversation.
#[derive(Clone)]
pub(super) struct SiteMember {
    pub(super) token: String,
    pub(super) conversation: String,
}

/// A client with one request in flight. It reconnects after a request was cancelled.
pub(super) struct SiteClient {
    callers: Arc<SiteCallers>,
    number: usize,
    http: HttpLoadConnection,
    store: Option<Connection>,
    /// The last upload, whose buffer is reused.
    content: Bytes,
    /// The last large value, whose buffer is reused.
    value: String,
}

/// The fields that are read from replies and refusals.
#[derive(Default, Deserialize)]
struct SiteReplyFields<'a> {
    #[serde(borrow)]
    code: Option<&'a str>,
    #[serde(borrow)]
    file: Option<&'a str>,
}

impl SiteClient {
    /// Creates a client of the node that its number selects.
    pub(super) fn new(callers: Arc<SiteCallers>, number: usize) -> Self {
        let http = HttpLoadConnection::new(&callers.urls[number % callers.urls.len()], "");
        Self { callers, number, http, store: None, content: Bytes::new(), value: String::new() }
    }

    /// Sends one request as a random account. Returns the error code if it fails.
    pub(super) async fn send(&mut self, work: SiteRequestKind) -> Result<(), String> {
        let callers = Arc::clone(&self.callers);
        let members = &callers.members;
        let member = draw(members);
        let token = &member.token;
        match work {
            SiteRequestKind::Chat => {
                self.chat(draw(&members[..members.len().min(ONLINE_MAX)])).await
            }
            SiteRequestKind::Fanout => self.fan_out(&members[0], &members[1]).await,
            SiteRequestKind::Mixed if world::chance().is_multiple_of(2) => self.chat(member).await,
            SiteRequestKind::Feed | SiteRequestKind::Mixed => {
                self.call(Method::GET, "/v2/me/feed", token).await
            }
            SiteRequestKind::Job => {
                let path = "/v2/operator/queues/jobs.probe/jobs";
                self.post(path, &callers.operator_token, r#"{"payload":"{}"}"#.to_owned()).await
            }
            SiteRequestKind::Mset(count) => {
                let value = word();
                let keys: Vec<_> = (0..count).map(|it| format!("key:{it}")).collect();
                let mut words = vec!["MSET"];
                words.extend(keys.iter().flat_map(|it| [it.as_str(), value.as_str()]));
                self.command(&words).await
            }
            SiteRequestKind::Post => self.publish(token, &text()).await,
            SiteRequestKind::Script => self.command(&["EVAL", SCRIPT, "0"]).await,
            SiteRequestKind::Search => {
                let path = format!("/v2/search?q={}+{}", word(), word());
                self.call(Method::GET, &path, token).await
            }
            SiteRequestKind::Set => self.command(&["SET", &word(), &text()]).await,
            SiteRequestKind::Upload(bytes) => self.upload(token, bytes).await,
            SiteRequestKind::Value(bytes) => self.set_value(bytes).await,
        }
    }

    async fn chat(&mut self, member: &SiteMember) -> Result<(), String> {
        let path = format!("/v2/conversations/{}/messages", member.conversation);
        let body = format!(r#"{{"body":"{}","client_id":"{}"}}"#, text(), world::chance());
        self.post(&path, &member.token, body).await
    }

    async fn publish(&mut self, token: &str, text: &str) -> Result<(), String> {
        self.post("/v2/posts", token, format!(r#"{{"body":"{text}"}}"#)).await
    }

    /// A post is acknowledged before its fan-out. Without the wait, the backlog would last through later cases.
    async fn fan_out(&mut self, author: &SiteMember, follower: &SiteMember) -> Result<(), String> {
        let text = text();
        self.publish(&author.token, &text).await?;
        loop {
            sleep(POLL_INTERVAL).await;
            let page =
                self.http.exchange(Method::GET, "/v2/me/feed", &follower.token, String::new());
            if String::from_utf8_lossy(&successful(page.await?)?).contains(&text) {
                return Ok(());
            }
        }
    }

    async fn set_value(&mut self, length: usize) -> Result<(), String> {
        let mut value = mem::take(&mut self.value);
        if value.is_empty() {
            // Random text defeats compression.
            let mut bytes = vec![0_u8; length];
            world::fill(&mut bytes);
            value.extend(bytes.into_iter().map(|it| char::from(b'0' + it % 64)));
        }
        let stamp = world::chance().to_string();
        value.replace_range(..stamp.len(), &stamp);
        let outcome = self.command(&["SET", "large", &value]).await;
        self.value = value;
        outcome
    }

    async fn upload(&mut self, token: &str, bytes: usize) -> Result<(), String> {
        let mut content = Vec::from(mem::take(&mut self.content));
        if content.len() != bytes {
            content = vec![0; bytes];
            world::fill(&mut content);
        }
        // Random bytes at the start could be the signature of a picture.
        let stamp = format!("bench{:016x}", world::chance());
        for block in content.as_chunks_mut::<BLOCK_BYTES>().0 {
            block[..stamp.len()].copy_from_slice(stamp.as_bytes());
        }
        self.content = content.into();
        let reply = successful(self.http.upload(token, self.content.clone()).await?)?;
        let path = format!("/v2/me/files/{}", fields(&reply).file.ok_or("no_file_id")?);
        self.call(Method::DELETE, &path, token).await
    }

    async fn call(&mut self, method: Method, path: &str, token: &str) -> Result<(), String> {
        successful(self.http.exchange(method, path, token, String::new()).await?).map(drop)
    }

    async fn post(&mut self, path: &str, token: &str, body: String) -> Result<(), String> {
        successful(self.http.exchange(Method::POST, path, token, body).await?).map(drop)
    }

    async fn command(&mut self, words: &[&str]) -> Result<(), String> {
        let code = |error: io::Error| error.to_string();
        let mut store = match self.store.take() {
            Some(store) => store,
            None => self.callers.store.connect(self.number).await.map_err(code)?,
        };
        store.call(words).await.map_err(code)?;
        self.store = Some(store);
        Ok(())
    }
}

/// Draws the text of a post or a message. It needs no escapes in JSON.
pub(super) fn text() -> String {
    // One draw for all words, since each draw takes a global lock.
    let chance = world::chance();
    let words = [0, 1, 2, 3, 4, 5].map(|place| chance / VOCABULARY.pow(place) % VOCABULARY);
    let [one, two, three, four, five, six] = words;
    format!("word{one} word{two} word{three} word{four} word{five} word{six}")
}

fn word() -> String {
    format!("word{}", world::chance() % VOCABULARY)
}

fn draw(members: &[SiteMember]) -> &SiteMember {
    &members[usize::try_from(world::chance() % members.len() as u64).expect("it is below a length")]
}

fn successful((status, body): (StatusCode, Bytes)) -> Result<Bytes, String> {
    if status.is_success() {
        return Ok(body);
    }
    Err(format!("{} {}", status.as_str(), fields(&body).code.unwrap_or_default()))
}

fn fields(body: &[u8]) -> SiteReplyFields<'_> {
    serde_json::from_slice(body).unwrap_or_default()
}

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

pub(super) struct SiteFixture {
    /// The users of the site.
    pub(super) site: Arc<SiteCallers>,
    /// The busy client, with an account, a conversation and a store of its own.
    pub(super) busy: Arc<SiteCallers>,
    /// The popular author, once a case has needed it.
    author: OnceCell<Arc<SiteCallers>>,
    /// The sockets on each node.
    audiences: Vec<SubscriberPool>,
    stores: Stores,
    cluster: TargetCluster,
    /// Sum of the Raft terms before the first case.
    initial_terms: u64,
}

impl SiteFixture {
    /// Starts and fills the cluster. The number of accounts is rounded up to whole conversations.
    pub(super) async fn start(
        target: &TargetOptions,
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
            let channel = |it: &ImportedAccount| format!("chat:{}", it.user);
            audiences.push(SubscriberPool::open_at(node, None, group, channel, progress).await?);
        }
        let callers = |members, store| {
            let operator_token = cluster.token.clone();
            Arc::new(SiteCallers { urls: urls.clone(), members, store, operator_token })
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
    ) -> Result<&Arc<SiteCallers>, ServedError> {
        let create = Box::pin(async {
            let accounts = people(&star(followers), &self.cluster, progress).await?;
            // Posts are pushed in the order of user ids.
            let last = accounts[1..].iter().max_by_key(|it| &it.user).expect("there is a follower");
            let members = [&accounts[0], last]
                .map(|it| SiteMember { token: it.token.clone(), conversation: String::new() });
            Ok::<_, ServedError>(Arc::new(SiteCallers {
                members: members.into(),
                ..SiteCallers::clone(&self.busy)
            }))
        });
        self.author.get_or_try_init(|| create).await
    }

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

fn post(author: &ImportedAccount) -> PreparedRequest {
    let (path, body) = ("/v2/posts".to_owned(), json!({ "body": text() }).to_string());
    PreparedRequest { method: Method::POST, path, token: author.token.clone(), body }
}
