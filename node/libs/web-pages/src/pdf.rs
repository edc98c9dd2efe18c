//! Text extraction from PDF, in a confined child process: the parser may panic, loop or exhaust memory.
//!
//! The worker reads the file from standard input. It writes the text and succeeds, or writes the reason and fails.

use std::error::Error;
use std::io::{self, Read, Write};
use std::path::Path;
use std::process::{ExitCode, Stdio};
use std::time::Duration;

use confine::{Limits, confine};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;
use tokio::time::timeout;

/// The first argument of a program that is to call [`serve_pdf`].
pub const PDF_WORKER_ARGUMENT: &str = "pdf-worker";

const TIMEOUT: Duration = Duration::from_secs(10);

/// Most text of one file: about 300 printed pages.
const OUTPUT_BYTES_MAX: usize = 1 << 20;

/// Address space of the worker: the program, the file, and the arenas that the allocator reserves.
const ADDRESS_BYTES_MAX: u64 = 2 << 30;

/// Extracts up to 1 MiB of text by running `program` with [`PDF_WORKER_ARGUMENT`]. Dropping the future kills it.
///
/// # Errors
///
/// The reason, if the file is unreadable, or if the worker does not start, crashes, or takes more than 10 seconds.
pub async fn pdf_text(program: &Path, pdf: &[u8]) -> Result<String, String> {
    match timeout(TIMEOUT, run(program, pdf)).await {
        Ok(result) => result.map_err(|it| format!("PDF worker: {it}")),
        Err(_) => Err("PDF worker: timed out".to_owned()),
    }
}

/// Runs the worker process. Call it from `main`, before any thread is started.
pub fn serve_pdf() -> ExitCode {
    let (code, text) = match extract() {
        Ok(text) => (ExitCode::SUCCESS, text),
        Err(error) => (ExitCode::FAILURE, error.to_string()),
    };
    let text = &text[..text.floor_char_boundary(OUTPUT_BYTES_MAX)];
    let mut stdout = io::stdout();
    stdout
        .write_all(text.as_bytes())
        .and_then(|()| stdout.flush())
        .map_or(ExitCode::FAILURE, |()| code)
}

async fn run(program: &Path, pdf: &[u8]) -> io::Result<String> {
    let mut command = Command::new(program);
    command.arg(PDF_WORKER_ARGUMENT).env_clear().kill_on_drop(true);
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let (mut stdin, stdout) = child.stdin.take().zip(child.stdout.take()).expect("both are piped");

    // A worker that stops reading has failed, and its exit status says so.
    stdin.write_all(pdf).await.ok();
    drop(stdin);
    let mut output = Vec::new();
    stdout.take(OUTPUT_BYTES_MAX as u64).read_to_end(&mut output).await?;
    let text = String::from_utf8_lossy(&output).into_owned();
    let status = child.wait().await?;
    if status.success() {
        Ok(text)
    } else {
        Err(io::Error::other(format!("{status}: {text:.200}")))
    }
}

fn extract() -> Result<String, Box<dyn Error>> {
    let limits = Limits { address_bytes: ADDRESS_BYTES_MAX, cpu_seconds: Some(TIMEOUT.as_secs()) };
    if confine(limits)?.contains(&"seccomp") {
        return Err("seccomp is not available".into());
    }
    let mut pdf = Vec::new();
    io::stdin().read_to_end(&mut pdf)?;
    Ok(pdf_extract::extract_text_from_mem(&pdf)?)
}
