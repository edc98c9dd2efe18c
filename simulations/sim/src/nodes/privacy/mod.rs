//! Privacy workload: users follow, block, publish, share, edit, delete and ban while nodes fail. Meanwhile each of them
//! calls every route and follows every channel, through the gateway that ships. Every text is unique, and the oracle
//! compares each answer and each frame with what follows from the plain facts.

mod model;
mod posting;
mod script;
mod searching;
mod site;
mod writer;

pub use site::PrivacySite;
