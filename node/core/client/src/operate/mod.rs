//! Operator commands for a running cluster.
//!
//! A command that calls one route of a service and prints its reply is declared with `Verb::route` instead. Those here
//! call several routes or routes of the node, wait for progress, or have arguments and output of their own.

pub mod alerts;
pub mod backup;
pub mod blobs;
pub mod consumers;
pub mod crawl;
pub mod dead_letters;
pub mod entities;
pub mod export_drive;
pub mod files;
pub mod finalize;
pub mod functions;
pub mod jobs;
pub mod keys;
pub mod login;
pub mod logs;
pub mod moves;
pub mod options;
pub mod pages;
mod risks;
pub mod search;
pub mod shards;
pub mod splits;
pub mod sql;
pub mod status;
pub mod table;
pub mod webhooks;
pub mod workflows;
