//! The warehouse of a whole node, with the clients of `PostHog` and Segment, `pyarrow`, `DuckDB` and Spark.
//!
//! Covers: `warehouse`, `warehouse-plugin`.

mod capture;
mod clients;
mod deletion;
mod facts;
mod lake;
mod persons;
mod queries;
mod services;
