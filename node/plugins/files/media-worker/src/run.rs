//! Carries out an order: reads standard input, writes frames to standard output.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::fd::AsFd;
use std::process::ExitCode;
use std::sync::Arc;

use confine::ProcessLimits;
use ffmpeg_next::log;
use transcode::{
    CHECK, FileRefusal, OutputFrameMessage, SelfCheck, TranscodeOrder, TranscodeReport, write_frame,
};

use crate::avif::avif;
use crate::captions::captions;
use crate::codecs;
use crate::encode::encode;
use crate::failure::{ADDRESS_BYTES_MAX, CPU_SECONDS_MAX, OrderFailure};
use crate::foreign::{self, end_with_parent};
use crate::pictures::pictures;
use crate::probe::probe;
use crate::sound::sound;
use crate::source::MediaInput;
use crate::still::still;

/// Runs the program with its arguments. Errors that the file has not caused are written to standard error.
pub fn run(mut arguments: impl Iterator<Item = String>) -> ExitCode {
    let argument = arguments.next().unwrap_or_default();
    let done = if argument == CHECK { check() } else { execute(&argument) };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("media-worker: {failure}");
            ExitCode::FAILURE
        }
    }
}

/// Returns whether the program can work here, and how well it is confined.
fn check() -> Result<(), OrderFailure> {
    start()?;
    let unconfined = confine(None)?.into_iter().map(str::to_owned).collect();
    let missing = codecs::missing();
    let missing = (!missing.is_empty())
        .then(|| format!("FFmpeg has no {}: install one that does", missing.join(", ")));
    let checked = SelfCheck { version: codecs::versions(), missing, unconfined };
    let mut out = io::stdout().lock();
    serde_json::to_writer(&mut out, &checked).map_err(io::Error::from)?;
    writeln!(out)?;
    Ok(())
}

fn execute(order: &str) -> Result<(), OrderFailure> {
    let order: TranscodeOrder = serde_json::from_str(order).map_err(OrderFailure::Order)?;
    let file = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut out = BufWriter::new(io::stdout().lock());
    end_with_parent()?;
    // Fails if the node has ended before that.
    write_frame(&mut out, &OutputFrameMessage::Progress(0))?;
    out.flush()?;
    start()?;
    let memory_bytes_max =
        if let TranscodeOrder::Still(it) = &order { it.memory_bytes_max } else { None };
    for lacking in confine(memory_bytes_max)? {
        eprintln!("media-worker: not confined by {lacking}, which this kernel does not allow");
    }
    let report = match made(&order, file, &mut out) {
        Err(OrderFailure::Refused(refusal)) => {
            TranscodeReport::Refused(FileRefusal { reason: refusal.to_string() })
        }
        report => report?,
    };
    write_frame(&mut out, &OutputFrameMessage::Report(report))?;
    out.flush()?;
    Ok(())
}

fn start() -> Result<(), OrderFailure> {
    ffmpeg_next::init().map_err(|it| OrderFailure::Library("starting", it))?;
    // The libraries' messages about damaged files are of no use to readers.
    log::set_level(log::Level::Fatal);
    Ok(())
}

fn made(
    order: &TranscodeOrder,
    file: File,
    out: &mut dyn Write,
) -> Result<TranscodeReport, OrderFailure> {
    let file = Arc::new(file);
    let source = || MediaInput::open(Arc::clone(&file));
    match order {
        TranscodeOrder::Probe => probe(source()?).map(TranscodeReport::Probed),
        TranscodeOrder::Encode(order) => {
            encode(source()?, &[*order], out).map(TranscodeReport::Track)
        }
        TranscodeOrder::EncodeAll(orders) => {
            encode(source()?, orders, out).map(TranscodeReport::Track)
        }
        TranscodeOrder::Still(order) => still(&file, *order, out).map(TranscodeReport::Still),
        TranscodeOrder::Sound(order) => sound(source()?, *order, out).map(TranscodeReport::Track),
        TranscodeOrder::Pictures(order) => {
            pictures(source()?, order, out).map(TranscodeReport::Pictures)
        }
        TranscodeOrder::Captions { stream } => {
            captions(source()?, *stream, out).map(|()| TranscodeReport::Captions)
        }
        TranscodeOrder::Avif { width, height } => {
            avif(&file, *width, *height, out).map(|()| TranscodeReport::Avif)
        }
    }
}

// Confines the process before it reads a byte of a file: whatever a file makes a decoder do, it gets at nothing.
//
// Only standard input, output and error are left, memory, and an end. Limits of resources are always there; namespaces,
// `seccomp` and `landlock` where the kernel allows them.

/// Confines the process irreversibly, and returns what the kernel does not allow.
fn confine(memory_bytes_max: Option<u64>) -> io::Result<Vec<&'static str>> {
    let wanted = memory_bytes_max.and_then(|it| it.checked_add(mapped_bytes()?));
    let address_bytes = wanted.unwrap_or(u64::MAX).min(ADDRESS_BYTES_MAX);
    let mut lacking = Vec::new();
    if !foreign::enter_namespaces() {
        lacking.push("namespaces");
    }
    let limits = ProcessLimits { address_bytes, cpu_seconds: Some(CPU_SECONDS_MAX) };
    lacking.extend(::confine::confine(limits)?);
    Ok(lacking)
}

/// The address space in use. Shared libraries take hundreds of megabytes of it, and little memory.
fn mapped_bytes() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let size = status.lines().find_map(|it| it.strip_prefix("VmSize:"))?;
    Some(size.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}
