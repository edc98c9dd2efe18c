//! SQS adapter: the JSON protocol of Amazon SQS, on the job queues of accounts.
//!
//! Pure functions from requests to operations on `jobs`. Only `part`, `access` and `long_poll` wait for anything.
//!
//! In reading order:
//!
//! | module       | is                                                                       |
//! |--------------|--------------------------------------------------------------------------|
//! | `part`       | claims these requests, lets them in, and runs their calls                |
//! | `long_poll`  | long polls for messages                                                  |
//! | `call`      | calls of the protocol by name, and their replies                         |
//! | `access`     | access keys and tokens, and what they may do                             |
//! | `signature`  | request signatures (Signature Version 4)                                 |
//! | `errors`    | errors as clients of SQS know them                                       |
//! | `names`     | URLs and ARNs of queues, ids and receipt handles of messages             |
//! | `queues`     | calls that create, list, change, purge and delete queues                 |
//! | `attributes` | attributes of queues: settings of `jobs`, and labels                     |
//! | `tags`       | calls for the tags of queues                                             |
//! | `send`       | calls that send messages                                                 |
//! | `message`    | attributes of messages with their checksum, and how a payload holds them |
//! | `receive`    | the call that receives messages                                          |
//! | `lease`      | calls that delete received messages, or change how long they are hidden  |
//! | `batch`      | entries of batches                                                       |
//! | `dead`       | calls for dead-letter queues                                             |

mod access;
mod attributes;
mod batch;
mod call;
mod dead;
mod errors;
mod lease;
mod long_poll;
mod message;
mod names;
mod part;
mod plugin;
mod queues;
mod receive;
mod send;
mod signature;
mod tags;

pub use part::Sqs;
pub use plugin::plugin;
