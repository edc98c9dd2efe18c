//! A node tested through its HTTP interface: a real server, real sockets, real shards on disk.
//!
//! `./dev check` runs a module when the service or crate of its name has changed, or one that its line `Covers:` names.

mod access;
mod accounts;
mod app;
mod bad_input;
mod channels;
mod chat;
mod cold_storage;
mod command_line;
mod compression;
mod console;
mod delivery;
mod demo;
mod docs;
mod door;
mod export;
mod files;
mod forms;
mod frames;
mod framing;
mod full_store;
mod idempotency;
mod import;
mod jobs;
mod limits;
mod listener;
mod lists;
#[path = "../shared/media_worker.rs"]
mod media_worker;
mod metrics;
mod moderation;
mod namespaces;
mod notifications;
mod objects;
mod openapi;
mod operations;
mod operator;
#[path = "../shared/oracle.rs"]
mod oracle;
mod origins;
mod people;
mod players;
mod polls;
mod posts;
mod rig;
mod scanner;
mod schedules;
mod schemathesis;
mod silence;
mod socket;
mod sqs;
mod stores;
mod streams;
mod supervision;
mod transcoding;
mod trends;
mod upstreams;
mod videos;
