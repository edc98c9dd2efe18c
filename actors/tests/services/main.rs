//! Services from outside: operations and messages, in every order that chance comes up with.

mod access_keys;
mod accounts;
mod backfill;
mod changes;
mod chat;
mod chat_list;
mod drive;
mod feeds;
mod full_disk;
mod home;
mod interruptions;
mod jobs;
mod kind_ids;
mod lifecycle;
mod moderation;
mod notifications;
mod own_users;
mod recipients;
mod recommendations;
mod sagas;
mod stores;
mod suspension;
mod units;
mod warehouse;
mod webhooks;
mod world;
