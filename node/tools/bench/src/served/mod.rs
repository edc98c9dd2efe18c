//! A running cluster, as its clients see it.
//!
//! - [`backup`]: how much throughput a backup and a join take
//! - [`broadcast`]: how quickly a post reaches very many sockets
//! - [`chat`]: how quickly a message reaches the members of a conversation
//! - [`crawl`]: how quickly and how politely it crawls, beside Scrapy
//! - [`warehouse`]: how many events it takes in, and how long a query takes beside `DuckDB` alone
//! - [`drain`]: whether requests fail during a drain, and how long shards pause
//! - [`drive`]: how quickly folders are synchronized, and how little a small change sends; `watching` runs its pairs of devices
//! - [`durable`]: how many small commands it commits, and how long each takes
//! - [`failover`]: how long shards are away when a node is killed, and whether anything is lost
//! - [`feed`]: how quickly posts reach the sockets of all followers
//! - [`files`]: how quickly it stores and reads objects
//! - [`jobs`]: how many small jobs it runs, and how soon one begins
//! - [`keys`]: how quick its key-value stores are, beside Redis
//! - [`limits`]: how many requests pass a rate limit that all nodes share
//! - [`observe`]: what sampling costs, and how quickly traces and logs are stored and found
//! - [`recommend`]: how well and how quickly it recommends
//! - [`restart`]: how long a node with much data takes to be back, and what clients notice
//! - [`rolling`]: whether sockets miss anything while nodes restart, and how soon they resume
//! - [`search`]: how well and how quickly it finds, and what indexing costs
//! - [`site`]: how much one busy client or an overload delays a whole site
//! - [`sockets`]: what connections cost that say nothing
//! - [`split`]: whether requests fail during a split, and how long they wait
//! - [`video`]: how soon an uploaded video can be watched
//! - [`webhooks`]: how many events it delivers, beside a receiver that hangs
//! - `target`: which cluster: one that runs, or one that is started for this
//! - `spawned`: the processes of the latter
//! - `map`: the leader of each shard
//! - `operator`: drains, splits and backups by the operator's routes
//! - `phases`: writes that go on meanwhile
//! - `way`: requests over HTTP, over sockets, or to etcd
//! - `http`, `socket`, `etcd`: each of them
//! - `load`: clients that send prepared requests
//! - `tus`: uploads over tus
//! - `wire`: a socket, with TLS or without
//! - `publishing`: posts, and how each of them arrives
//! - `audience`: sockets that follow channels
//! - `reader`: one of them
//! - `nodes`: nodes that come and go
//! - `pace`: when commands are sent
//! - `members`: a cluster of `etcd` or `restate` that is started to compare with
//! - `program`: finds `roost`, and the programs to compare with
//! - `latency`: how long things took

pub mod backup;
pub mod broadcast;
pub mod chat;
pub mod crawl;
pub mod drain;
pub mod drive;
pub mod durable;
pub mod failover;
pub mod feed;
pub mod files;
pub mod jobs;
pub mod keys;
pub mod limits;
pub mod observe;
pub mod recommend;
pub mod restart;
pub mod rolling;
pub mod search;
pub mod site;
pub mod sockets;
pub mod split;
pub mod video;
pub mod warehouse;
mod watching;
pub mod webhooks;

mod audience;
mod etcd;
mod http;
pub mod latency;
mod load;
mod map;
mod members;
mod nodes;
mod operator;
pub mod pace;
pub mod phases;
pub mod program;
mod publishing;
mod reader;
mod restate;
mod socket;
mod spawned;
mod target;
mod tus;
pub mod way;
mod wire;

pub use target::ServedError;
