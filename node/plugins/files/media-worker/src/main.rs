//! `media-worker ORDER`: carries an order out with the file that is its standard input. `media-worker check` says whether
//! it can work here.

use std::process::ExitCode;

fn main() -> ExitCode {
    media_worker::run(std::env::args().skip(1))
}
