//! Rules of HTTP caching, without I/O or clock.
//!
//! | module           | says                                                                    |
//! |------------------|-------------------------------------------------------------------------|
//! | [`directives`]   | `Cache-Control`, and `CDN-Cache-Control` (RFC 9213)                     |
//! | [`freshness`]    | how long a response is fresh, and may be served stale (RFC 5861)        |
//! | [`storing`]      | which responses a shared cache may store                                |
//! | [`vary`]         | which requests a stored response answers                                |
//! | [`validation`]   | conditional requests of clients and to the origin                       |
//! | [`ranges`]       | byte ranges of stored responses                                         |
//! | [`invalidation`] | what a successful change makes invalid                                  |
//! | [`headers`]      | headers of a connection, which are not forwarded                        |
//! | [`tags`]         | names under which responses are purged                                  |
//! | [`status`]       | `Cache-Status` (RFC 9211)                                               |

pub mod directives;
pub mod freshness;
pub mod headers;
pub mod invalidation;
pub mod ranges;
pub mod status;
pub mod storing;
pub mod tags;
pub mod validation;
pub mod vary;
