//! Tables of cases for each format.

mod bodies;
mod pages;
mod pdf;
mod robots;
mod urls;
mod warc;
