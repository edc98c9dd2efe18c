//! Reads the command line and does what it says.

use std::process::ExitCode;

use clap::Parser;
use mimalloc::MiMalloc;
use node::cli::Cli;

// Cargo builds what several of its packages need once for all of them: with the simulations, the program
// could be moved by a simulation. It is for tests then, and must not ship.
const _: () = assert!(
    !probe::IS_SIMULATED || cfg!(debug_assertions),
    "a release of roost is built without the simulations: cargo build --release -p node"
);

/// Commands live in many small pieces of memory; this one hands them out quicker.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    // The processes that run functions and read PDF are confined before they have a second thread.
    match std::env::args_os().nth(1) {
        Some(first) if first == isolate::WORKER_ARGUMENT => isolate::serve(),
        Some(first) if first == web_pages::PDF_WORKER_ARGUMENT => web_pages::serve_pdf(),
        _ => run(),
    }
}

#[tokio::main]
async fn run() -> ExitCode {
    match Cli::parse().run().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("roost: {error}");
            ExitCode::FAILURE
        }
    }
}
