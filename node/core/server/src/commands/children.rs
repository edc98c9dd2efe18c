//! The processes of `roost dev`.

use std::convert::Infallible;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use boot::watchdog::stored_faults;
use client::operate::status::TWO_NODES;
use client::operate::table::escaped;
use config::program;
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncWriteExt, BufReader, Split};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

use super::lag::{APPLIED, NodeLag};

/// Pause before a node that has ended is started again: long enough to see that the others go on.
pub(super) const RESTART_PAUSE: Duration = Duration::from_secs(3);

/// How long a node may take to end after a stop request.
const STOP_MAX: Duration = Duration::from_secs(30);

/// Bytes of its log that are shown of a node that does not start.
const SHOWN_BYTES: usize = 600;

/// A node to be kept running.
#[derive(Clone, Debug)]
pub(super) struct ChildSpec {
    pub(super) name: String,
    /// Found once: after a new build the system no longer knows the path of this process.
    pub(super) executable: PathBuf,
    /// The arguments of the program.
    pub(super) arguments: Vec<OsString>,
    /// Environment variables that it gets besides those of this process, as name and value.
    pub(super) variables: Vec<[String; 2]>,
    /// Its data folder.
    pub(super) data: PathBuf,
    /// Where it logs to.
    pub(super) log: PathBuf,
}

/// What became of a node.
#[derive(Debug)]
pub(super) enum ChildEvent {
    /// It serves clients.
    Serves { name: String, pid: u32, address: String },
    /// It has ended, and is started again soon.
    Ended { name: String, how: String },
    /// It has ended before it served, and no handler was the cause: it is not started again.
    Failed { name: String, said: String },
}

/// Keeps a node running until `stop` says so.
pub(super) async fn keep(
    spec: ChildSpec,
    mut lag: NodeLag,
    events: mpsc::Sender<ChildEvent>,
    mut stop: watch::Receiver<bool>,
) -> io::Result<()> {
    let name = || spec.name.clone();
    loop {
        let first_lag = *lag.wanted.borrow_and_update();
        let known_faults = stored_faults(&spec.data);
        let (mut child, mut said) = start(&spec, first_lag)?;
        lag.applied.send_replace(first_lag);
        // Held here: the process ends when it is let go, and waiting for it would let it go.
        let mut leash = child.stdin.take().expect("it is piped");
        let pid = child.id().unwrap_or_default();
        let served = tokio::select! {
            address = address(&mut said) => address?,
            () = stop_requested(&mut stop) => return end(child).await,
        };
        let how = if let Some(address) = served {
            check_sent(events.send(ChildEvent::Serves { name: name(), pid, address }).await)?;
            tokio::select! {
                status = child.wait() => status?,
                // It ends only with an error, when the node has ended: the first branch reports that.
                Ok(never) = forward(&spec.name, &mut lag, &mut leash, &mut said) => match never {},
                () = stop_requested(&mut stop) => return end(child).await,
            }
        } else {
            let status = child.wait().await?;
            // After a new fault of a handler, the next start quarantines its entity.
            if stored_faults(&spec.data).iter().all(|it| known_faults.contains(it)) {
                let event = ChildEvent::Failed { name: name(), said: last_said(&spec.log) };
                return check_sent(events.send(event).await);
            }
            status
        };
        drop(leash);
        check_sent(events.send(ChildEvent::Ended { name: name(), how: how.to_string() }).await)?;
        tokio::select! {
            () = sleep(RESTART_PAUSE) => {}
            () = stop_requested(&mut stop) => return Ok(()),
        }
    }
}

/// Sends each change of the lag to a node, and waits until the node has applied it. Shows what handlers print: a pipe
/// that is not read would block them.
async fn forward(
    name: &str,
    lag: &mut NodeLag,
    to: &mut ChildStdin,
    said: &mut Split<BufReader<ChildStdout>>,
) -> io::Result<Infallible> {
    let mut sent = None;
    loop {
        tokio::select! {
            changed = lag.wanted.changed(), if sent.is_none() => {
                changed.map_err(io::Error::other)?;
                let wanted = *lag.wanted.borrow_and_update();
                to.write_all(format!("{}\n", wanted.as_secs()).as_bytes()).await?;
                sent = Some(wanted);
            }
            line = next_line(said) => {
                let line = line?.ok_or(io::ErrorKind::UnexpectedEof)?;
                if let Some(applied) = sent.take_if(|_| line == APPLIED) {
                    lag.applied.send_replace(applied);
                } else if line != TWO_NODES {
                    // A closed output is no reason to stop reading.
                    writeln!(io::stdout(), "{name}: {}", escaped(&line)).ok();
                }
            }
        }
    }
}

/// Reads a line of a node's output, which need not be UTF-8. It is cancel safe.
async fn next_line(output: &mut Split<impl AsyncBufRead + Unpin>) -> io::Result<Option<String>> {
    Ok(output.next_segment().await?.map(|it| String::from_utf8_lossy(&it).into_owned()))
}

async fn stop_requested(stop: &mut watch::Receiver<bool>) {
    // A dropped sender counts as a stop request.
    stop.wait_for(|it| *it).await.map(drop).ok();
}

/// Converts a failed send of an event, whose receiver is gone, into an I/O error.
fn check_sent(sent: Result<(), mpsc::error::SendError<ChildEvent>>) -> io::Result<()> {
    sent.map_err(io::Error::other)
}

fn start(spec: &ChildSpec, lag: Duration) -> io::Result<(Child, Split<BufReader<ChildStdout>>)> {
    let log = File::options().create(true).append(true).open(&spec.log)?;
    let mut child = Command::new(&spec.executable)
        .args(&spec.arguments)
        .args((!lag.is_zero()).then(|| format!("--lag-seconds={}", lag.as_secs())))
        .envs(spec.variables.iter().map(|[name, value]| (name, value)))
        // Its end tells the child that its parent is gone.
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(log)
        .kill_on_drop(true)
        .spawn()?;
    let said = child.stdout.take().expect("it is piped");
    Ok((child, BufReader::new(said).split(b'\n')))
}

/// Where a node serves clients, as it says; none if it ends before.
async fn address(said: &mut Split<BufReader<ChildStdout>>) -> io::Result<Option<String>> {
    let greeting = format!("{} serves ", program::name());
    while let Some(line) = next_line(said).await? {
        if let Some(rest) = line.strip_prefix(&greeting) {
            // A node with TLS also takes plain HTTP from this machine, where no browser warns of its certificate.
            return Ok(rest.split(' ').next().map(|it| it.replacen("https://", "http://", 1)));
        }
    }
    Ok(None)
}

async fn end(mut child: Child) -> io::Result<()> {
    let pid = child.id().and_then(|it| Pid::from_raw(it.cast_signed()));
    if let Some(pid) = pid {
        // One that has ended needs no signal.
        kill_process(pid, Signal::TERM).ok();
    }
    match timeout(STOP_MAX, child.wait()).await {
        Ok(ended) => ended.map(drop),
        Err(_late) => child.kill().await,
    }
}

fn last_said(log: &Path) -> String {
    let text = fs::read(log).unwrap_or_default();
    let text = &text[text.len().saturating_sub(SHOWN_BYTES)..];
    let text = String::from_utf8_lossy(text);
    let last = text.lines().last().unwrap_or_default();
    let last = last.trim_start_matches(&format!("{}: ", program::name()));
    format!("{last} (see {})", log.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn output_is_read_past_bytes_that_are_not_utf8() {
        let mut output = BufReader::new(&b"a\xFFb\nnext\n"[..]).split(b'\n');
        for expected in [Some("a\u{FFFD}b"), Some("next"), None] {
            assert_eq!(next_line(&mut output).await.unwrap().as_deref(), expected);
        }
    }
}
