//! The global allocator.

use mimalloc::MiMalloc;

/// Commands make many small allocations, which mimalloc serves faster than the system allocator.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;
