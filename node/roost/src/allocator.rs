//! The global allocator.

use mimalloc::MiMalloc;

/// Commands live in many small pieces of memory; this one hands them out quicker.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;
