//! Replicated blob store: immutable files with copies on the disks of several nodes, behind the interface of `object_store`.
//!
//! Blobs never change and their names are never used twice, so copies need no consensus. In reading order:
//!
//! | module      | is                                                                       |
//! |-------------|--------------------------------------------------------------------------|
//! | [`cluster`] | the port to the other nodes, and which of them should hold a blob        |
//! | `name`      | names of blobs, and their partitions                                     |
//! | `files`     | the copies on one disk, with a checksum for each block                   |
//! | `wire`      | requests between nodes                                                   |
//! | `node`      | the store on one node: its state, and how it asks others                 |
//! | `holder`    | answers of a node about its copies                                       |
//! | `upload`    | quorum writes                                                            |
//! | `download`  | reads, from the nearest sound copy                                       |
//! | `store`     | `ObjectStore` on these                                                   |
//! | `repair`    | anti-entropy: makes missing and damaged copies, and hands over misplaced |
//! | `census`    | keeps a node with a new disk unready until all blobs have their copies   |
//! | `stopped`   | reads the copies of a stopped node, for a recovery                       |

mod census;
pub mod cluster;
mod download;
mod files;
mod holder;
mod name;
mod node;
mod repair;
mod stopped;
mod store;
mod upload;
mod wire;

pub use node::{Replicas, Setup};
pub use stopped::read_copy;
