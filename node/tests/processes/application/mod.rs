//! Applications on the crate `roost`, as their authors meet them.
//!
//! Covers: `game-room`, `orders`, `roost-new`, `shop`.

mod examples;
mod new_project;
mod operations;
mod proof;
mod sessions;
mod transcript;
