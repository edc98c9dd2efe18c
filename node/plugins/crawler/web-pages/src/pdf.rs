//! Text extraction from PDF, in a confined child process: the parser may panic, loop or exhaust memory.
//!
//! The worker reads the file from standard input. It writes the text and succeeds, or writes the reason and fails.

use std::error::Error;
use std::io::{self, Read, Write};
use std::path::Path;
use std::process::{ExitCode, Output, Stdio};
use std::time::Duration;

use confine::{ProcessLimits, confine};

use crate::page::TEXT_BYTES_MAX;

/// The first argument of a program that is to call [`serve_pdf`].
pub const PDF_WORKER_ARGUMENT: &str = "pdf-worker";

const TIMEOUT: Duration = Duration::from_secs(10);

/// Address space of the worker: the program, the file, and the arenas that the allocator reserves.
const ADDRESS_BYTES_MAX: u64 = 2 << 30;

/// Extracts up to [`TEXT_BYTES_MAX`] of text by running `program` with [`PDF_WORKER_ARGUMENT`]. Dropping the future kills it.
///
/// Fails if the file is unreadable, or if the worker does not start, crashes, or takes more than 10 seconds.
pub async fn pdf_text(program: &Path, pdf: &[u8]) -> Result<String, String> {
    let failed = |error: io::Error| format!("PDF worker: {error}");
    let child = confine::command(program).arg(PDF_WORKER_ARGUMENT).stderr(Stdio::null()).spawn();
    let output = confine::output(child.map_err(failed)?, pdf, TEXT_BYTES_MAX, TIMEOUT).await;
    let Output { status, stdout, .. } = output.map_err(failed)?;
    let text = String::from_utf8_lossy(&stdout).into_owned();
    if status.success() { Ok(text) } else { Err(format!("PDF worker: {status}: {text:.200}")) }
}

/// Runs the worker process. Call it from `main`, before any thread is started.
pub fn serve_pdf() -> ExitCode {
    let (code, text) = match extract() {
        Ok(text) => (ExitCode::SUCCESS, text),
        Err(error) => (ExitCode::FAILURE, error.to_string()),
    };
    let text = &text[..text.floor_char_boundary(TEXT_BYTES_MAX)];
    let mut stdout = io::stdout();
    stdout
        .write_all(text.as_bytes())
        .and_then(|()| stdout.flush())
        .map_or(ExitCode::FAILURE, |()| code)
}

fn extract() -> Result<String, Box<dyn Error>> {
    let limits =
        ProcessLimits { address_bytes: ADDRESS_BYTES_MAX, cpu_seconds: Some(TIMEOUT.as_secs()) };
    if confine(limits)?.contains(&"seccomp") {
        return Err("seccomp is not available".into());
    }
    let mut pdf = Vec::new();
    io::stdin().read_to_end(&mut pdf)?;
    Ok(pdf_extract::extract_text_from_mem(&pdf)?)
}
