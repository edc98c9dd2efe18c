//! Golden transcripts: a script, and below each of its lines what became of it.
//!
//! A script is text. Every line is one of:
//!
//! ```text
//! # narration
//! user ann                                  names an account: $ann
//! call posts.author $ann Publish {"body": "Hi"} -> $post .post
//! as $ann call follows.follower $ann Follow {"user": "$bob"}
//! ask feeds.feed $ann Page {}
//! pass 60s                                  also m, h, d
//! crash                                     another node takes over
//!   two spaces                              transcript: written, never read
//! ```

pub mod script;
pub mod service;
pub mod transcript;
pub mod wire;
