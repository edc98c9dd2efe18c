//! The warehouse of a whole node, with the clients of `PostHog` and Segment, `pyarrow`, `DuckDB` and Spark.
//!
//! Covers: `warehouse`, `columns`.

mod capture;
mod clients;
mod facts;
mod lake;
mod queries;
mod services;
