//! The cache: stored responses in memory and in files, and their way from the origin to clients.
//!
//! In reading order, which is the way of a request:
//!
//! | module      | is                                                                          |
//! |-------------|-----------------------------------------------------------------------------|
//! | [`serving`] | the cache: from request to response                                         |
//! | `reading`   | way of a GET or HEAD request                                                |
//! | `answer`    | responses out of stored ones: 304, ranges, `Age`                            |
//! | `flights`   | single flight: one fetch for all requests that miss the same response       |
//! | `fetch`     | a fetch: asks the origin, and decides what becomes of its response          |
//! | `second_tier` | port to a store that is asked before the origin                           |
//! | `recording` | writer of a body: memory, file, or a window of what is too large for both   |
//! | `track`     | body that clients read while it arrives                                     |
//! | `entry`     | a stored response                                                           |
//! | `store`     | stored responses within their limits, and purges                            |
//! | `index`     | stored responses by address, tag and use                                    |
//! | `budget`    | space in memory and on disk                                                 |
//! | `file`      | files of large bodies                                                       |
//! | `counts`    | counters                                                                    |
//! | [`mod@body`]    | bodies of requests and responses                                            |
//! | `locked`    | state that is locked for a moment                                           |

pub mod body;
pub mod serving;

mod answer;
mod budget;
mod counts;
mod entry;
mod fetch;
mod file;
mod flights;
mod index;
mod locked;
mod reading;
mod recording;
mod second_tier;
mod store;
mod track;

pub use body::{Body, BodyError, body, empty};
pub use counts::{Counts, Traffic};
pub use index::Purge;
pub use second_tier::{LocalOnly, Lookup, SecondTier, WholeResponse};
pub use serving::{Cache, Origin, OriginError, Setup};
pub use store::Disk;
