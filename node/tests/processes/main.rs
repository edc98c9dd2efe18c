//! Clusters of real processes, on real disks and sockets, that are killed and cut off.
//!
//! - `cluster`: starts processes, and does to them what happens
//! - `client`: sends requests to whichever node answers
//! - `author`, `load`: test clients that publish posts, with a check
//! - `faults`: disks, clocks and networks fail
//! - `balancer`: one address in front of all nodes
//! - `bench`: figures of a cluster that is started for them, and gone afterwards
//! - `flooded`: very many log in at once
//! - `console`: the console in a browser, while the node that serves it is killed
//! - `tour`: people use the web app in browsers, while a node is killed
//! - `followed`, `follower`, `namespaces`: clients of others follow channels while nodes are killed
//! - `imported`: an import goes on while every node is killed; `oracle`: what feeds hold then, computed again
//! - `killed`: every node is killed in turn, and two of five at once, under load
//! - `interrupted`: Ctrl-C ends a cluster
//! - `doubled`: two processes with one identity
//! - `purged`: purges reach the edge caches of all nodes
//! - `refused`: nodes that do not belong there
//! - `remote`: the blob store of a cluster is on S3
//! - `observed`: what nodes say of themselves
//! - `jobs`: jobs of nodes that go away
//! - `restored`: all data folders are lost, and come back as they were copied when nodes stood still
//! - `stopped`: a node stands still for a while
//! - `two`: two nodes say what they can do, and do it
//! - `told`: what operators are told by commands
//! - `uploaded`: an upload goes on while its node is killed
//! - `watched`: a video is processed while a node dies, and played in browsers
//! - `wiped`: a node loses its disk

mod author;
mod balancer;
mod bench;
mod client;
mod cluster;
mod console;
mod doubled;
mod faults;
mod flooded;
mod followed;
mod follower;
mod imported;
mod interrupted;
mod jobs;
mod killed;
mod load;
mod namespaces;
mod observed;
#[path = "../oracle/imported.rs"]
mod oracle;
mod purged;
mod refused;
mod remote;
mod restored;
mod stopped;
mod told;
mod tour;
mod two;
mod uploaded;
mod watched;
mod wiped;
