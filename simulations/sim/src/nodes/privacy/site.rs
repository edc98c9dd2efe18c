//! The site of the privacy workload: its gateways and accounts, and the facts over time.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actors::accounts::api::UserId;
use cluster::transport::NodeId;
use runtime::client::Client;
use search_view::SearchView;
use search_view::scan::ScanIndex;
use serde_json::Value;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, timeout};

use super::facts::{PrivacyModel, ProtectedItem, UserIndex};
use super::readers::PrivacyReader;
use super::secrets::secrets_in;
use super::writer::PrivacyWriter;
use crate::chance::Rng;
use crate::finding::Oracle;
use crate::nodes::cluster::NodeWorld;
use crate::nodes::plan::PRIVACY;
use crate::nodes::sockets::deed::ActionOutcome;
use crate::nodes::sockets::door::SimulatedGateway;
use crate::nodes::sockets::http::request;
use crate::nodes::sockets::pipe::{PipeBehavior, SimulatedPipe};

/// Number of users.
pub(super) const USERS: usize = 4;

/// How long a client waits for an answer before it tries another node.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Pause before the next attempt.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Most attempts of a request: far longer than faults last.
pub(super) const ATTEMPTS_MAX: u32 = 1_000;

/// A request: method, path, and JSON body.
pub(super) type PrivacyRequest = (&'static str, String, Option<Value>);

/// What the writer and the readers share.
#[derive(Default)]
pub struct PrivacySite {
    /// The gateway of each node.
    pub(in crate::nodes) doors: RefCell<BTreeMap<NodeId, SimulatedGateway>>,
    /// The search index of each node. It outlives the node, even its disk: so it is often ahead of the rows.
    indexes: RefCell<BTreeMap<NodeId, Arc<ScanIndex>>>,
    /// The id and the token of each user.
    pub(super) accounts: RefCell<Vec<(UserId, String)>>,
    /// The ids of the posts, as far as readers know them.
    pub(super) posts: RefCell<Vec<PostIds>>,
    /// The path that signs an address of each file, once a post shows it.
    pub(super) files: RefCell<Vec<String>>,
    /// The path of the conversation.
    pub(super) conversation: RefCell<String>,
    /// All states of the facts, each with the time at which the next one had reached all nodes.
    pub(super) states: RefCell<Vec<(PrivacyModel, Option<Instant>)>>,
    keys: Cell<u64>,
}

/// How a post is asked for.
#[derive(Clone, Debug)]
pub(super) struct PostIds {
    pub(super) author: UserId,
    pub(super) post: String,
    pub(super) poll: Option<String>,
}

impl PostIds {
    /// The path below which its history, comments and reactions are.
    pub(super) fn path(&self) -> String {
        format!("/v2/users/{}/posts/{}", self.author, self.post)
    }
}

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

    /// Starts search on a node. Every other node begins with an empty index each time.
    pub(in crate::nodes) fn start_search(&self, node: NodeId, client: &Client) {
        let mut indexes = self.indexes.borrow_mut();
        indexes.retain(|it, _| *it != node || node.0 % 2 == 1);
        SearchView::start(client, Arc::<ScanIndex>::clone(indexes.entry(node).or_default()));
    }

    /// A connection to any node that runs.
    pub(super) fn connect(&self, world: &NodeWorld, chance: &mut Rng) -> Option<SimulatedPipe> {
        let running = world.running();
        let node = (!running.is_empty()).then(|| *chance.pick(&running))?;
        self.doors.borrow().get(&node)?.connect(&PipeBehavior::calm(), chance)
    }

    /// Repeats a request until a node answers it: the reply, or the refusal. A write is then repeated once more.
    pub(super) async fn ask(
        &self,
        world: &NodeWorld,
        user: UserIndex,
        asked: &PrivacyRequest,
        chance: &mut Rng,
    ) -> Result<Value, String> {
        let token = self.accounts.borrow().get(user).map_or_default(|it| it.1.clone());
        let key = format!("privacy-{}", self.keys.replace(self.keys.get() + 1));
        let mut first = None;
        for _ in 0..ATTEMPTS_MAX {
            if let Some(pipe) = self.connect(world, chance) {
                match timeout(TIMEOUT, request(pipe, asked.clone(), &token, &key)).await {
                    Ok(ActionOutcome::Done(reply)) if asked.0 != "GET" && first.is_none() => {
                        first = Some(reply);
                        continue;
                    }
                    Ok(ActionOutcome::Done(reply)) => {
                        if let Some(first) = first.filter(|it| *it != reply) {
                            blame(world, format!("{asked:?} is answered {first}, then {reply}"));
                        }
                        return Ok(reply);
                    }
                    Ok(ActionOutcome::Refused(why)) => return Err(format!("{asked:?}: {why}")),
                    Ok(ActionOutcome::Again) | Err(_) => {}
                }
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(format!("{asked:?} is never answered"))
    }

    /// Checks what a user has received from a path or channel since a time, and a secret that it implies.
    pub(super) fn check(
        &self,
        reader: UserIndex,
        (way, since): (&str, Instant),
        received: &str,
        implied: Option<ProtectedItem>,
    ) -> Result<(), String> {
        let states = self.states.borrow();
        let possible = states.iter().filter(|(_, until)| until.is_none_or(|it| it >= since));
        let is_leaked = |it: &ProtectedItem| {
            !possible.clone().any(|(facts, _)| {
                facts.allows(reader, *it) || way == "/v2/me/export" && facts.exports(reader, *it)
            })
        };
        let secrets = secrets_in(way, received, &self.posts.borrow());
        match secrets.into_iter().chain(implied).find(is_leaked) {
            None => Ok(()),
            Some(secret) => Err(format!("user {reader} sees {secret:?} in {way}: {received}")),
        }
    }
}

/// Fails the seed.
pub(super) fn blame(world: &NodeWorld, what: String) {
    world.blame(Oracle::Workload(PRIVACY).finds(what));
}
