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
//! | `service`    | the service, which serves only what a signature or a bucket policy allows   |
//! | `signed`     | what a signature covers: headers, and links of versions 2 and 4             |
//! | `form`       | uploads by forms of browsers                                                |
//! | `second_pass` | uploads with headers that `s3s` refuses                                    |
//! | `access`     | access keys: whose request it is, and what it may do                        |
//! | `public`     | bucket policies, and requests without a signature                           |
//! | `cors`       | cross-origin requests of pages                                              |
//! | `errors`     | errors as clients of S3 know them                                           |
//! | `amend`      | corrections of the XML that `s3s` writes                                    |
//! | `checksums`  | `ETag`s and checksums of content                                            |
//! | `combined`   | checksums of objects that are uploaded in parts                             |
//! | `conditions` | conditions on what is read, copied or replaced                              |
//! | `text`       | texts of the protocol: versions, times, URL encoding                        |
//! | `backend`    | the table of operations, with every field of their inputs                   |
//! | `fields`     | inputs that are refused, and those that are harmless                        |
//! | `buckets`    | buckets, their versioning and CORS rules                                    |
//! | `lifecycle`  | lifecycle rules                                                             |
//! | `objects`    | objects: put and copy                                                       |
//! | `reading`    | objects: get and head, with ranges                                          |
//! | `attributes` | objects: `GetObjectAttributes`                                              |
//! | `deleting`   | objects: delete one and many                                                |
//! | `tags`       | tags of objects and buckets                                                 |
//! | `lists`      | lists of objects, versions and uploads                                      |
//! | `uploads`    | uploads in parts                                                            |

mod access;
mod amend;
mod attributes;
mod backend;
mod buckets;
mod checksums;
mod combined;
mod conditions;
pub mod cors;
mod deleting;
mod errors;
pub mod fields;
mod form;
mod lifecycle;
mod lists;
mod objects;
mod part;
mod plugin;
pub mod public;
mod reading;
pub mod requests;
mod second_pass;
mod service;
pub mod signed;
mod tags;
pub mod text;
pub mod uploads;

pub use part::S3;
pub use plugin::plugin;
