//! Operator commands for a running cluster.
//!
//! - [`status`]: `roost status`: the nodes and the shards; `risks`: what is unsafe
//! - [`shards`]: `roost shards`: the shards and their replicas
//! - [`moves`]: `roost nodes`, `shards move` and `shards explain`
//! - [`splits`]: `roost shards split`, `shards hot` and `regions`
//! - [`blobs`]: `roost blobs status`: copies of blobs, and their move to another store
//! - [`restore`]: `roost backups restore` of a store or bucket, and `roost resume`
//! - [`entities`]: `roost entities call` and `inspect`: any entity, by its kind and key
//! - [`jobs`]: `roost queues`: the job queues
//! - [`consumers`]: `roost event-consumers list`: the consumers of events
//! - [`credentials`]: `roost credentials status`: sealed credentials that no key opens
//! - [`search`]: `roost search status`: the search index
//! - [`functions`]: `roost functions`: functions with their versions, secrets and calls
//! - [`webhooks`]: `roost webhooks`: webhooks with their deliveries, and the checks of writes
//! - [`crawl`]: `roost crawls`: crawls of the web
//! - [`logs`]: `roost logs`: the logs of all nodes
//! - [`alerts`]: `roost alert-rules`, `alert-receivers` and `silences`
//! - [`sql`]: `roost warehouse` and `reports`: queries and reports of the warehouse
//! - [`files`]: `roost files`: the files of an account
//! - [`export_drive`]: `roost users export-drive` and `export-files`: the drive or the uploads of any account
//! - [`finalize`]: `roost finalize`: the end of an upgrade
//! - [`keys`]: `roost keys`: the keyring
//! - [`audit`]: `roost audit-log search`: the audit log
//! - [`login`]: `roost login` and `logout`
//! - [`token`]: `roost token`: the operator token
//! - [`asking`]: shared options and requests
//! - [`proof`]: operator credentials
//! - [`progress`]: waits for a move, and reports how far it is
//! - [`table`]: text tables
//! - `moment`: times on the command line

pub mod alerts;
pub mod asking;
pub mod audit;
pub mod backup;
pub mod blobs;
pub mod consumers;
pub mod crawl;
pub mod credentials;
pub mod entities;
pub mod export_drive;
pub mod files;
pub mod finalize;
pub mod functions;
pub mod jobs;
pub mod keys;
pub mod login;
pub mod logs;
pub mod moment;
pub mod moves;
pub mod progress;
pub mod proof;
pub mod restore;
mod risks;
pub mod search;
pub mod shards;
pub mod splits;
pub mod sql;
pub mod status;
pub mod table;
pub mod token;
pub mod webhooks;
