//! The manual's examples work: the sample settings, and the commands of its `sh` blocks.
//!
//! The blocks of a page run in order in one shell, which has the variables of [`EXAMPLES`].

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use testkit::{ROOT, program};

use crate::cluster::Cluster;

/// The page whose first block sets the variables that all pages use.
const EXAMPLES: &str = "docs/http-api.md";

/// A block with one of these texts is not run, and why.
const NOT_RUN: [(&str, &str); 14] = [
    ("./dev ", "builds the program and runs the tests"),
    ("cargo ", "builds the program or the simulator"),
    ("roost-bench ", "measures or fills a cluster; `bench` and `import` run it"),
    ("npm ", "builds the web app"),
    ("sudo install", "changes the machine; the test of the packages installs them"),
    ("sudo systemctl", "needs the installed service; `operate` runs it on machines of its own"),
    ("roost setup", "needs an empty machine; `setup` runs it in a folder"),
    ("kubectl ", "needs Kubernetes; `operate` drains and removes a node"),
    ("roost node ", "needs other machines; `operate` has them"),
    ("/mnt/backup/", "writes to a folder of the machine; `operate` runs it on machines of its own"),
    ("roost recover ", "needs a stopped node; `operate` runs it on machines of its own"),
    ("aws ", "needs the AWS command line; `objects` runs other clients of S3"),
    ("$STORE_URL", "needs a Redis; `stores` imports from one and exports to it"),
    ("redis-cli ", "needs the default port; `stores` runs it on others"),
];

/// Pages that show a refusal on purpose, with its status.
const REFUSED: [(&str, &str); 1] = [("docs/rate-limits.md", "401")];

/// Begins each shell. All requests go to the node of the test, and `curl` reports each status.
const SHELL: &str = r#"
set -euo pipefail
curl() { command curl -sS --noproxy '*' --connect-to "::$NODE" -w '%{stderr}status %{http_code}\n' "$@"; }
roost() {
    case " $* " in
        " token "* | " login "* | " logout "* | *" --to "*) "$PROGRAM" "$@" ;;
        *) "$PROGRAM" "$@" --to "http://$NODE" ;;
    esac
}
"#;

/// Files that the commands name.
const FILES: [(&str, &[u8]); 2] = [
    ("roost.toml", b"secret_file = \"data/secret\"\n"),
    ("trip.mov", b"\0\0\0\x14ftypqt  \0\0\0\0qt  "),
];

#[test]
fn a_node_starts_with_the_sample_settings() {
    let cluster = Cluster::start("sample-settings", 1, |command| {
        command.args(["--config", &format!("{ROOT}/config/roost.toml")]);
    });
    assert!(cluster.is_connected("n1"));
}

#[test]
fn the_commands_of_the_manual_work() {
    let folder = folder();
    let settings = [("NAMESPACES", "[{name = 'room'}]")];
    let cluster = Cluster::with("manual", 1, &settings);
    fs::copy(cluster.secret(), folder.join("data/secret")).expect("both are ours");
    let node = cluster.url("n1").replace("http://", "");

    let variables = blocks_of("sh", EXAMPLES).remove(0);
    let keep = "declare -p roost ann ben operator >variables\necho \"$ann\" >token";
    assert_eq!(run(EXAMPLES, &format!("{variables}\n{keep}"), &node, &folder), Ok(()));
    let (mut failures, mut unused) = (Vec::new(), NOT_RUN.to_vec());
    for page in pages() {
        let mut blocks = blocks_of("sh", &page);
        unused.retain(|(text, _)| !blocks.iter().any(|it| it.contains(text)));
        blocks.retain(|it| *it != variables && !NOT_RUN.iter().any(|(text, _)| it.contains(text)));
        for block in &blocks {
            let is_ours = block.contains("curl ") || block.contains("roost ");
            assert!(is_ours, "{page}: say in NOT_RUN why this is not run:\n{block}");
        }
        let script = format!("source variables\n{}", blocks.concat());
        failures.extend(run(&page, &script, &node, &folder).err());
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
    assert!(unused.is_empty(), "no block has these any more: {unused:?}");
}

/// Makes the folder in which the commands run.
fn folder() -> PathBuf {
    let folder = testkit::folder("manual-shell");
    fs::create_dir_all(folder.join("data")).expect("it is ours");
    for (name, bytes) in FILES {
        fs::write(folder.join(name), bytes).expect("it is ours");
    }
    image::RgbImage::new(32, 32).save(folder.join("beach.jpg")).expect("it is ours");
    folder
}

fn pages() -> Vec<String> {
    let docs = fs::read_dir(format!("{ROOT}/docs")).expect("there is a manual");
    let paths = docs.map(|it| Path::new("docs").join(it.expect("it can be read").file_name()));
    let pages = paths.filter(|it| it.extension().is_some_and(|it| it == "md"));
    let mut pages: Vec<_> = pages.map(|it| it.display().to_string()).collect();
    pages.push("README.md".to_owned());
    pages.sort();
    pages
}

/// The code blocks of a page in one language.
pub(crate) fn blocks_of(language: &str, page: &str) -> Vec<String> {
    let text = fs::read_to_string(format!("{ROOT}/{page}")).expect("it is a page");
    let fence = format!("```{language}\n");
    let blocks = text.split(&fence).skip(1);
    blocks.map(|it| it.split_once("```").expect("a block ends").0.to_owned()).collect()
}

/// Runs commands as on the machine of the node. Each has to succeed, and so has each request.
fn run(page: &str, script: &str, node: &str, folder: &Path) -> Result<(), String> {
    let script = script.replace("127.0.0.1:8080", node).replace("sudo roost ", "roost ");
    let script = script.replace("/etc/roost/", "");
    let script = script.replace("login https://roost.example.org", &format!("login http://{node}"));
    let mut bash = Command::new("bash");
    bash.args(["-c", &format!("{SHELL}{script}")]).current_dir(folder);
    bash.env("NODE", node).env("PROGRAM", program("roost")).env("XDG_CONFIG_HOME", folder);
    let output = bash.output().expect("there is a shell");
    let (said, errors) =
        (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let statuses = errors.lines().filter_map(|it| it.strip_prefix("status "));
    let refused: Vec<_> = statuses.filter(|it| !it.starts_with('2')).collect();
    let expected = REFUSED.iter().filter(|it| it.0 == page).map(|it| it.1);
    // The server API has its errors in answers with status 200.
    let is_right = refused.into_iter().eq(expected) && !said.contains("{\"error\":");
    if output.status.success() && is_right {
        return Ok(());
    }
    Err(format!("{page}: {}\n{script}\n{said}\n{errors}", output.status))
}
