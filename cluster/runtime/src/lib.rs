//! Cluster runtime of a node: request routing, replica hosting, failure detection, membership, placement.
//!
//! In reading order:
//!
//! | module                  | is                                                                               |
//! |-------------------------|----------------------------------------------------------------------------------|
//! | [`node`]                | a running node: puts all of this together, and takes the messages of other nodes |
//! | `duties`                | its supervised tasks                                                             |
//! | [`wire`]                | messages between nodes                                                           |
//! | [`client`]              | client for entities, on whatever node their shard is led                         |
//! | [`calls`]               | typed requests on top of it                                                      |
//! | [`router`]              | request router: finds the leader of a shard, and retries                         |
//! | `leaders`, `hosted`     | leader cache of the router; its ways to the replicas of this node                |
//! | `open`, `pause`         | requests that are still retried, and the backoff between attempts                |
//! | `attempt`               | one attempt at a shard's leader, which lasts while the leader works on it        |
//! | `long_answers`          | answers that are too long for a message, and are pulled in parts                 |
//! | [`asker`]               | reply handles: the way back to the caller                                        |
//! | [`host`]                | host of the node's replicas: what they share                                     |
//! | `replica`               | replica of a shard: a Raft member, from joining the group to leaving it          |
//! | `member_id`             | member ids of replicas: one that lost data rejoins under a new one               |
//! | `leadership`            | what this node does while it leads a group                                       |
//! | `tenant`, `ledgers`     | a shard in such a group, and where it commits                                    |
//! | `suspension`            | saves volatile entities before a planned change of the leader                    |
//! | `migration`             | migration of shards between groups                                               |
//! | [`shard`]               | event loop of a shard that is led here                                           |
//! | `workers`, [`costs`]    | threads for its slow handlers; time by system, caller and entity                 |
//! | `membership`            | brings the members of a group in line with its assignment                        |
//! | `driver`                | placement driver: assigns shards to nodes                                        |
//! | `splitter`              | ends splits, and begins those of large shards                                    |
//! | [`balancer`]            | balances leaders by load, and splits busy shards                                 |
//! | `quiescence`            | stops the heartbeats of idle groups                                              |
//! | [`meta`]                | client for the meta group                                                        |
//! | `floor`                 | raises a release that is too old for this program                                |
//! | `health`                | node health: what the checks below know                                           |
//! | `detector`              | failure detector: heartbeats                                                     |
//! | `quorum`                | diagnosis of a lost quorum, for messages                                         |
//! | `progress`              | health checks: stalled replicas, nodes that do not answer                        |
//! | [`readiness`]           | whether the node counts for the quorum of each of its groups                     |
//! | `skew`                  | clock vote: the time that most nodes agree on                                    |
//! | `elections`             | leader elections after the failure of a node                                     |
//! | [`leave`]               | graceful shutdown: leadership transfer                                           |
//! | [`follow`]              | followed streams and the read cache                                              |
//! | [`reads`]               | reads from replicas: strong, session and eventual consistency                    |
//! | [`mailboxes`]           | mailboxes: what other nodes take for clients of this one                         |
//! | [`rpc`]                 | calls between the parts of nodes                                                 |
//! | [`led`]                 | work on the shards that this node leads: tasks, event consumers, scans           |
//! | [`backup`]              | export and import of shards, for backups                                         |
//! | [`changes`]             | change feed of a shard, for views                                                |
//! | `compactor`             | log compaction                                                                   |
//! | [`supervisor`]          | restarts failed tasks                                                            |
//! | [`report`], [`traffic`] | status reports and counters, for operators                                       |
//! | [`tracer`], `call_span` | sampling of traces, and the buffer of spans; spans of failed and slow calls      |
//! | [`clock`], [`disk`]     | time of day; free space                                                          |

pub mod asker;
mod attempt;
pub mod backup;
pub mod balancer;
mod call_span;
pub mod calls;
pub mod changes;
pub mod client;
pub mod clock;
mod compactor;
pub mod costs;
mod detector;
pub mod disk;
mod driver;
mod duties;
mod elections;
mod floor;
pub mod follow;
mod health;
pub mod host;
mod hosted;
mod leaders;
mod leadership;
pub mod leave;
pub mod led;
mod ledgers;
mod long_answers;
pub mod mailboxes;
mod member_id;
mod membership;
pub mod meta;
mod migration;
pub mod node;
mod open;
mod pause;
mod progress;
mod quiescence;
mod quorum;
pub mod readiness;
pub mod reads;
mod replica;
pub mod report;
pub mod router;
pub mod rpc;
pub mod shard;
mod skew;
mod splitter;
pub mod supervisor;
mod suspension;
mod tenant;
pub mod tracer;
pub mod traffic;
pub mod wire;
mod workers;
