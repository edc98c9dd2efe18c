//! Clusters of real processes, on real disks and sockets, that are killed and cut off.
//!
//! Each module tests one situation, which its first line names. These serve the others:
//! - `cluster`: starts, kills and pauses processes; `machines`: the same for nodes that share nothing, without `roost dev`
//! - `client`: sends requests to whichever node answers; `author`, `load`: test clients that publish posts, with a check
//! - `balancer`: one address in front of all nodes; `follower`: third-party clients, as processes

mod alerts;
mod application;
mod author;
mod backup;
mod balancer;
mod bench;
mod cache_purges;
mod chat;
mod client;
mod cloned_data;
mod cluster;
mod console;
mod crawl;
mod ctrl_c;
mod disk_loss;
mod drains;
mod drive;
mod drive_put_back;
mod faults;
mod follower;
mod foundationdb;
mod functions;
mod import;
mod jobs;
mod join_refusals;
mod keys;
mod live_feeds;
mod load;
mod login_flood;
mod machines;
mod manual;
mod moves;
mod namespaces;
mod observability;
mod operate;
mod pause;
mod replica_reads;
mod restarts;
mod rolling;
mod runner;
mod s3_blobs;
mod sdk;
mod search;
mod shared_cache;
mod splits;
mod status;
mod store_commands;
mod stores;
mod telemetry;
mod tour;
mod two_nodes;
mod uploads;
mod videos;
mod warehouse;
mod webhooks;
