//! S3 adapter: the protocol of Amazon S3, on the object storage of accounts.
//!
//! The crate `s3s` reads requests and writes responses; what it leaves open is here. It is named nowhere else.
//!
//! In reading order:
//!
//! | module       | is                                                                          |
//! |--------------|-----------------------------------------------------------------------------|
//! | `part`       | the part, which claims these requests                                       |
//! | `requests`   | recognition of requests of this protocol                                    |
//! | `service`    | the service, which serves no request without a valid signature              |
//! | `access`     | access keys: whose request it is, and what it may do                        |
//! | `cors`       | cross-origin requests of pages                                              |
//! | `errors`     | errors as clients of S3 know them                                           |
//! | `checksums`  | `ETag`s and checksums of content                                            |
//! | `combined`   | checksums of objects that are uploaded in parts                             |
//! | `text`       | texts of the protocol: versions, times, URL encoding                        |
//! | `backend`    | the operations, one line each                                               |
//! | `buckets`    | buckets and their rules                                                     |
//! | `objects`    | objects: put, copy, delete, tags                                            |
//! | `reading`    | objects: get and head, with ranges and conditions                           |
//! | `lists`      | lists of objects and versions                                               |
//! | `uploads`    | uploads in parts                                                            |

mod access;
mod backend;
mod buckets;
mod checksums;
mod combined;
mod cors;
mod errors;
mod lists;
mod objects;
mod part;
mod reading;
mod requests;
mod service;
mod text;
mod uploads;

pub use part::S3;
