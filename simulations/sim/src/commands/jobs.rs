//! Runs jobs in parallel processes.

use std::env;
use std::io::{self, BufRead, BufReader};
use std::process::Command;

/// Runs this program once with each of these arguments, all at the same time. Calls `on_line` with each line as
/// soon as one of them prints it. Returns whether all succeeded.
pub fn run(arguments: Vec<Vec<String>>, mut on_line: impl FnMut(&str)) -> io::Result<bool> {
    let program = env::current_exe()?;
    let (reader, writer) = io::pipe()?;
    // The closure owns the writer, so that the pipe ends with the last process.
    let start = move |it| Command::new(&program).args(it).stdout(writer.try_clone()?).spawn();
    let children = arguments.into_iter().map(start).collect::<io::Result<Vec<_>>>()?;
    for line in BufReader::new(reader).split(b'\n') {
        on_line(&String::from_utf8_lossy(&line?));
    }
    let mut have_succeeded = true;
    for mut child in children {
        have_succeeded &= child.wait()?.success();
    }
    Ok(have_succeeded)
}

/// Distributes items among `jobs` jobs, round-robin.
pub fn shared<T>(things: impl IntoIterator<Item = T>, jobs: usize) -> Vec<Vec<T>> {
    let mut shares: Vec<Vec<T>> = (0..jobs.max(1)).map(|_| Vec::new()).collect();
    for (turn, thing) in things.into_iter().enumerate() {
        let share = turn % shares.len();
        shares[share].push(thing);
    }
    shares.retain(|it| !it.is_empty());
    shares
}
