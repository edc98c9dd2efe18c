//! The program `roost-bench`.

use std::error::Error;
use std::process::ExitCode;

use bench::Bench;
use clap::Parser;
use mimalloc::MiMalloc;
use rustix::fs::Mode;
use rustix::process::umask;

/// The allocator of `roost`: some benchmarks run nodes within this process.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    // Temporary folders hold secrets and tokens.
    umask(Mode::RWXG.union(Mode::RWXO));
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("roost-bench: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<(), Box<dyn Error>> {
    let bench = Bench::parse();
    bench.runtime()?.block_on(bench.run())
}
