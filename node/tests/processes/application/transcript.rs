//! Runs the `console` blocks of the manual: commands behind `$ `, each with its output below it.

use std::path::Path;
use std::process::Command;

use testkit::{matching, wait_until};

use crate::cluster::Cluster;
use crate::manual::blocks_of;

/// Runs the blocks of a page against `dev` of an application.
pub(super) fn check(page: &str, program: &Path, nodes: usize) {
    let folder = format!("{}/data", page.replace('/', "-"));
    let cluster = Cluster::of(program, &folder, nodes, |_| {});
    cluster.settle();
    let blocks = blocks_of("console", page).concat();
    assert!(blocks.starts_with("$ "), "{page} has no transcript");
    for step in blocks.split("$ ").skip(1) {
        let (line, expected) = step.split_once('\n').expect("a line ends");
        let is_read = line.starts_with("curl ") && !line.contains("--json");
        let line = (1..=nodes).fold(line.to_owned(), |line, node| {
            line.replace(&format!("localhost:{}", 8079 + node), &cluster.url(&format!("n{node}")))
        });
        let line = match line.strip_prefix("cargo run -q -- ") {
            Some(arguments) => format!("\"$0\" {arguments} --to {}", cluster.url("n1")),
            None => line.replace("curl ", "curl -sS --noproxy '*' --max-time 50 "),
        };
        // A read may come before a message has arrived. A change is sent once.
        wait_until(&format!("`{line}` prints {expected}"), || {
            let mut bash = Command::new("bash");
            bash.args(["-c", &line]).arg(program).current_dir(cluster.dev.folder.join(".."));
            let output = bash.output().expect("there is a shell");
            let text = String::from_utf8_lossy(&output.stdout);
            let is_right = output.status.success() && is_like(text.trim(), expected.trim());
            assert!(is_right || is_read, "`{line}` should print {expected}: {output:?}");
            matching(output, |_| is_right)
        });
    }
}

/// Whether a line is as expected; `...` matches anything.
fn is_like(line: &str, expected: &str) -> bool {
    let mut parts = expected.split("...");
    let Some(mut rest) = parts.next().and_then(|it| line.strip_prefix(it)) else { return false };
    for part in parts {
        let Some((_, behind)) = rest.split_once(part) else { return false };
        rest = if part.is_empty() { "" } else { behind };
    }
    rest.is_empty()
}
