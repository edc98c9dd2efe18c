//! The PDF worker process on its own, for the tests of this crate.

use std::process::ExitCode;

use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    web_pages::serve_pdf()
}
