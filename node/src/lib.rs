//! The binary `roost`: its command line, in front of the crates that do what it says.
//!
//! | crate        | is                                             |
//! |--------------|------------------------------------------------|
//! | [`server`]   | a node that serves, and what operators ask it  |
//! | [`mod@bench`]| `roost bench`: what this machine can do        |
//! | [`import`]   | `roost import`: fills a running roost          |
//! | [`drive_sync`] | `roost sync`: keeps a folder and a drive the same |

pub mod cli;
