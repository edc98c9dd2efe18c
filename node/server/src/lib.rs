//! Server of a node: gateway, bootstrap, commands. The only place with clocks, threads and sockets.
//!
//! In reading order:
//!
//! | module        | is                                                |
//! |---------------|---------------------------------------------------|
//! | [`commands`]  | `roost node` and `roost dev`                      |
//! | [`gateway`]   | HTTP and WebSocket gateway                        |
//! | [`launch`]    | start of a node from its configuration            |
//! | [`settings`]  | settings of the services                          |

pub mod commands;
pub mod gateway;
pub mod launch;
pub mod settings;
