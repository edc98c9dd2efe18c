//! Services from outside: operations and messages, in every order that chance comes up with.

mod accounts;
mod changes;
mod feeds;
mod home;
mod lifecycle;
mod notifications;
mod sagas;
mod world;
