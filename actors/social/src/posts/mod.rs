//! Posts: publishing, deletion, and delivery to followers (fan-out).
//!
//! One entity per author. It pushes a post into the feeds of its followers: by itself when they are
//! few, through the [fan-out](crate::feeds) when they are many, and not at all when they are very
//! many; then the followers pull it when they look.

mod access;
pub mod api;
mod attachment;
#[cfg(feature = "simulated")]
mod audience_workload;
mod author;
mod card;
mod channel;
mod edit;
mod index;
pub mod markup;
mod migration;
pub mod new_post;
mod notices;
mod old_layouts;
pub mod operations;
mod pins;
mod searchable;
mod service;
pub mod tag;
mod visibility;
#[cfg(feature = "simulated")]
pub mod workload;

pub use author::{
    Archive, Author, CommentArchive, Details, Followers, Post, PostChange, Posted, PulledPosts,
    SharedPosts, Shares,
};
pub use channel::{PostEvent, PostsChannel};
pub use edit::{AddedReaders, Newcomers, Revisions};
pub use pins::Pins;
pub use service::service;
pub use tag::{Barred, Tag, Tagged};
pub use visibility::{Locked, TakenDown};
