//! Runs libmodsecurity on the same rules and requests.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use serde::Deserialize;

use crate::sample::Sample;

#[derive(Debug, Deserialize)]
pub(crate) struct Verdict {
    pub(crate) is_attack: bool,
    pub(crate) rules: Vec<u32>,
    pub(crate) cpu_seconds: f64,
}

/// Returns a verdict for each sample, or nothing without the tool `MODSECURITY`.
pub(crate) fn verdicts(folder: &str, samples: &[Sample]) -> Option<Vec<Verdict>> {
    let libraries = list(Path::new(&testkit::tool("ROOST_TEST_MODSECURITY")?));
    let (folder, package) = (Path::new(folder), Path::new(env!("CARGO_MANIFEST_DIR")));
    let setups =
        ["crs-setup.conf", "crs-setup.conf.example", "../../../etc/modsecurity/crs/crs-setup.conf"];
    let mut files = list(&folder.join("rules"));
    files.retain(|file| file.extension().is_some_and(|it| it == "conf"));
    let mut child = Command::new("python3")
        .arg(package.join("tests/waf/oracle.py"))
        .args(setups.iter().map(|it| folder.join(it)).find(|it| it.is_file()))
        .arg(package.join("src/waf/defaults.conf"))
        .args(files)
        .env("LD_LIBRARY_PATH", env::join_paths(libraries).expect("the paths have no colon"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("Python starts");
    let input = serde_json::to_vec(samples).expect("samples serialize");
    child.stdin.take().expect("it is piped").write_all(&input).expect("the oracle reads");
    let output = child.wait_with_output().expect("the oracle ends");
    let verdicts: Vec<_> = serde_json::from_slice(&output.stdout).expect("the oracle answers");
    assert_eq!(verdicts.len(), samples.len());
    Some(verdicts)
}

fn list(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("the folder exists");
    let mut paths: Vec<_> = entries.map(|it| it.expect("the entry is readable").path()).collect();
    paths.sort();
    paths
}
