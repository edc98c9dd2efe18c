//! Layers: which crate may use which, and which service may use what of another.

use std::collections::{BTreeMap, BTreeSet};

use crate::fault::Fault;
use crate::file::File;
use crate::manifest;
use crate::paths::{Path, paths};

/// What code that runs in a node is built with.
const RUNTIME: &str = "cluster config entity probe runtime tasks";

/// The crates that any plugin may use besides.
const PLUGIN: &str =
    "actors/* boot client gateway node/libs/* job-runner blob-maintenance key-migration";

/// Folders of crates, and which of our crates those are built with: names, or folders. `a/*` stands for the crates
/// directly in `a`. The first row that fits counts. A new edge is a decision; what tests use is free.
const LAYERS: &[(&str, &[&str])] = &[
    ("cluster/entity", &["entity-derive"]),
    ("cluster", &["entity probe"]),
    ("cluster/wal", &["probe"]),
    ("cluster/engine", &["entity"]),
    ("cluster/engine/fjall", &["engine entity"]),
    ("cluster/raft", &["cluster engine entity probe tasks wal"]),
    ("cluster/quic", &["cluster entity tasks"]),
    ("cluster/fdb", &["cluster entity probe tasks"]),
    ("cluster/fdb/client", &["entity fdb tasks"]),
    ("cluster/runtime", &["cluster engine entity fdb probe raft tasks wal"]),
    ("simulations/workload", &["chance entity"]),
    ("simulations/simulator", &["base chance cluster entity workload"]),
    // What a service is simulated with is in its folder, and in nothing that ships.
    ("actors/keys", &["actors/* actors/keys/* entity probe workload"]),
    ("actors/keys/*", &["resp"]),
    ("actors/social", &["actors/* entity markup probe workload"]),
    ("actors/social/*", &["base entity"]),
    ("actors/*", &["actors/* entity probe workload"]),
    ("actors", &["actors/* entity probe workload"]),
    ("actors/examples/*", &["roost"]),
    ("node/boot", &["cluster cluster/* engine-fjall"]),
    ("node/client", &[RUNTIME, "base boot"]),
    ("node/demo", &["boot client"]),
    ("node/libs/store-transfer", &["rdb"]),
    ("node/libs/*", &[RUNTIME, "actors/* node/libs/*"]),
    ("node/workers/job-runner", &[RUNTIME, "base"]),
    ("node/gateway", &[RUNTIME, "base boot job-runner"]),
    ("node/authentication", &[RUNTIME, "base boot gateway jwt outbound"]),
    ("node/operator", &[RUNTIME, "base blob-store boot client fdb gateway job-runner"]),
    ("node/workers/monitoring", &[RUNTIME, "gateway operator otlp outbound senders telemetry"]),
    ("node/workers/backup", &[RUNTIME, "base boot fdb gateway node/libs/*"]),
    ("node/workers/partial-restore", &[RUNTIME, PLUGIN, "backup engine engine-fjall"]),
    ("node/workers/functions", &[RUNTIME, PLUGIN, "proxy resp"]),
    ("node/workers/*", &[RUNTIME, PLUGIN]),
    // Protocols do not use each other, but for the cache and for responses with the bytes of a file.
    ("node/protocols/drive", &[RUNTIME, "drive files gateway node/libs/* proxy uploads"]),
    (
        "node/protocols/streaming",
        &[RUNTIME, "files gateway moderation node/libs/* proxy uploads video"],
    ),
    ("node/protocols/uploads", &[RUNTIME, PLUGIN, "pictures proxy"]),
    ("node/protocols/web-app", &[RUNTIME, PLUGIN, "web"]),
    ("node/protocols/*", &[RUNTIME, PLUGIN, "proxy resp"]),
    // FFmpeg stays in this process.
    ("node/media-worker", &["confine transcode"]),
    ("node/tools/sync", &["base boot client drive entity"]),
    (
        "node/tools/*",
        &[RUNTIME, "boot client cluster/* drive-sync engine-fjall node/libs/* node/workers/*"],
    ),
    // It names no service.
    (
        "node/server",
        &[
            RUNTIME,
            "backup boot client cluster/* engine-fjall fdb-client gateway operator job-runner",
        ],
    ),
    ("node/roost", &[RUNTIME, "backup base centrifugo node/* outbound job-runner simulator"]),
    ("node/tests/faulty", &["roost"]),
    ("node/tests/rig", &[RUNTIME, "boot gateway node roost server testkit"]),
    // Only the program and the simulations are built with all services.
    ("node", &[RUNTIME, "actors node/* node/protocols/* node/workers/*", "drive-sync roost-new"]),
    (
        "simulations",
        &[RUNTIME, "actors boot centrifugo cluster/* gateway search-view simulations/*"],
    ),
    // It sees no node from within: processes are asked as their clients ask them.
    ("simulations/chaos", &["chance cluster entity local-cluster"]),
    ("simulations/*", &[]),
    ("cluster/*", &[]),
    ("config", &[]),
    ("node/web", &[]),
];

/// The crates that must not see a runtime or I/O, so that a handler cannot either.
const PURE: [&str; 6] = [
    "actors",
    "actors/*",
    "actors/keys/*",
    "actors/social/*",
    "cluster/entity",
    "simulations/workload",
];

/// What the crates of [`PURE`] are built with, besides ours. It is complete.
const PURE_DEPENDENCIES: [&str; 26] = [
    "blake3",
    "bytes",
    "crc-fast",
    "crc32c",
    "data-encoding",
    "emojis",
    "fastcdc",
    "frostem",
    "hanconv",
    "hmac",
    "ipnet",
    "jiff",
    "lzf",
    "mlua",
    "percent-encoding",
    "qrcodegen",
    "ring",
    "rkyv",
    "schemars",
    "serde",
    "serde_json",
    "serde_path_to_error",
    "sha1",
    "sha2",
    "unicode-normalization",
    "unicode-properties",
];

/// What would let a protocol act as another than the caller that the gateway's admission has found.
const BACK_DOORS: [[&str; 2]; 3] =
    [["Caller", "Operator"], ["driver", "Drive"], ["runtime", "calls"]];

/// The protocol that has work of its own as the operator: it renders channels, and keeps those of the operator's back ends.
const WITH_OWN_WORK: &str = "node/protocols/centrifugo/";

/// The folder of each of our crates, with its name and its manifest.
pub fn crates(files: &[File]) -> impl Iterator<Item = (&str, &str, &File)> {
    files.iter().filter_map(|file| {
        Some((file.path.strip_suffix("/Cargo.toml")?, manifest::package(&file.text)?, file))
    })
}

/// Finds dependencies that the layers do not allow. A crate without a row may use none of ours.
pub fn edges(files: &[File]) -> Vec<Fault> {
    let folders: BTreeMap<&str, &str> =
        crates(files).map(|(folder, name, _)| (name, folder)).collect();
    let mut faults = Vec::new();
    for (folder, package, file) in crates(files) {
        let row = LAYERS.iter().find(|it| fits(it.0, folder));
        let allowed: Vec<&str> =
            row.iter().flat_map(|it| it.1).flat_map(|it| it.split(' ')).collect();
        let is_pure = PURE.iter().any(|it| fits(it, folder));
        for dependency in manifest::dependencies(&file.text) {
            let name = dependency.name.as_str();
            let message = match folders.get(name) {
                Some(folder) if !allowed.iter().any(|it| *it == name || fits(it, folder)) => {
                    format!("`{package}` must not see `{name}`")
                }
                None if is_pure && !PURE_DEPENDENCIES.contains(&name) => {
                    format!("`{package}` is pure; `{name}` is not among what it may be built with")
                }
                Some(_) | None => continue,
            };
            faults.push(Fault::new(&file.path, dependency.line, "edges", message));
        }
    }
    faults
}

fn fits(pattern: &str, folder: &str) -> bool {
    match pattern.strip_suffix("/*") {
        Some(parent) => folder.rsplit_once('/').is_some_and(|it| it.0 == parent),
        None => pattern == folder,
    }
}

/// Finds protocols that go around the gateway's admission.
pub fn back_doors(file: &File) -> Vec<Fault> {
    if !file.path.starts_with("node/protocols/") || file.path.starts_with(WITH_OWN_WORK) {
        return Vec::new();
    }
    let is_back_door =
        |path: &Path| path.parts.windows(2).any(|it| BACK_DOORS.iter().any(|door| it == door));
    let message = "a protocol runs operations with the `Pass` of `Gateway::enter`";
    paths(file)
        .into_iter()
        .filter(is_back_door)
        .map(|it| Fault::new(&file.path, it.line, "door", message))
        .collect()
}

/// Finds services that use more of another one than its `api`; workloads use each other as well.
pub fn insides(files: &[File]) -> Vec<Fault> {
    let services: BTreeSet<&str> = files.iter().filter_map(service).collect();
    // What the path of a service begins with: the name of its crate, or `crate`.
    let folders = files.iter().filter_map(|it| it.service()?.1.split('/').nth(1));
    let roots: BTreeSet<&str> = folders.chain(["crate"]).collect();
    let mut faults = Vec::new();
    for file in files.iter().filter(|it| it.is_rust() && !it.is_contents()) {
        let Some(user) = service(file) else { continue };
        for path in paths(file).iter().filter(|it| roots.iter().any(|root| it.begins(&[root]))) {
            if let Some(other) = reached(path, user, &services) {
                let message = format!("reaches into `{other}`; use `{other}::api`");
                faults.push(Fault::new(&file.path, path.line, "insides", message));
            }
        }
    }
    faults
}

/// Where openraft is translated to us, and back.
const RAFT: &str = "cluster/raft/";

/// Finds files elsewhere that name openraft.
pub fn raft_library(file: &File) -> Vec<Fault> {
    if file.path.starts_with(RAFT) {
        return Vec::new();
    }
    let named = paths(file).into_iter().filter(|it| it.begins(&["openraft"]));
    let first = named.into_iter().find(|it| it.is_import || it.parts.len() > 1);
    let message = format!("names openraft; only {RAFT} may");
    first.into_iter().map(|it| Fault::new(&file.path, it.line, "openraft", &*message)).collect()
}

/// The service a file belongs to: the name of its folder.
fn service(file: &File) -> Option<&str> {
    file.service().map(|(name, _)| name)
}

/// The other service whose insides `path` names.
fn reached<'a>(path: &'a Path, user: &str, services: &BTreeSet<&str>) -> Option<&'a str> {
    let other = path.parts.get(1)?.as_str();
    let is_other = other != user && services.contains(other);
    let is_open = |it: &String| it == "api" || it == "workload";
    (is_other && !path.parts.get(2).is_some_and(is_open)).then_some(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check_edges(folder: &str, dependencies: &str, expected: &[usize]) {
        let manifest = |folder: &str, name: &str, dependencies: &str| {
            let text = format!("[package]\nname = \"{name}\"\n[dependencies]\n{dependencies}");
            File::new(&format!("{folder}/Cargo.toml"), &text)
        };
        let others = ["actors", "actors/base", "cluster", "node/gateway", "node/protocols/s3"];
        let mut files =
            Vec::from(others.map(|it| manifest(it, it.rsplit('/').next().unwrap_or(it), "")));
        files.push(manifest(folder, "new", dependencies));
        let lines: Vec<usize> = edges(&files).iter().map(|it| it.line).collect();
        assert_eq!(lines, expected, "{folder}");
    }

    #[test]
    fn edges_are_checked() {
        check_edges(
            "actors/kv",
            "serde = \"1\"\ntokio = \"1\"\ncluster.workspace = true\n",
            &[5, 6],
        );
        check_edges("actors/kv", "base.workspace = true\n[dev-dependencies]\ntokio = \"1\"\n", &[]);
        check_edges(
            "node/protocols/resp",
            "base.workspace = true\ngateway.workspace = true\n",
            &[],
        );
        check_edges(
            "node/protocols/resp",
            "actors.workspace = true\ns3.workspace = true\n",
            &[4, 5],
        );
        check_edges("node/libs/search", "gateway.workspace = true\n", &[4]);
        check_edges("surprise", "cluster.workspace = true\n", &[4]);
    }

    #[test]
    fn back_doors_are_found() {
        let check = |path: &str, text: &str| back_doors(&File::new(path, text)).len();
        let text = "use runtime::calls::call;\nconst A: Caller = Caller::Operator;\n";
        assert_eq!(check("node/protocols/s3/src/a.rs", text), 2);
        assert_eq!(check("node/workers/video/src/a.rs", text), 0);
    }

    #[track_caller]
    fn check_insides(text: &str, expected: &[usize]) {
        let files = [
            File::new("actors/chat/src/chat/room.rs", text),
            File::new("actors/social/src/feeds/api.rs", ""),
            File::new("actors/base/src/ids.rs", ""),
        ];
        let lines: Vec<usize> = insides(&files).iter().map(|it| it.line).collect();
        assert_eq!(lines, expected, "{text}");
    }

    #[test]
    fn insides_are_found() {
        check_insides("use crate::feeds::inbox::Inbox;\n", &[1]);
        check_insides(
            "use crate::{\n    chat::api::Post,\n    feeds::{api::Add, Inbox},\n};\n",
            &[3],
        );
        check_insides("fn f() {\n    crate::feeds::g();\n}\n", &[2]);
        check_insides("use crate::feeds;\n", &[1]);
        check_insides("use social::feeds::Inbox;\nuse social::feeds::api::Add;\n", &[1]);
        check_insides(
            "/// See [`crate::feeds::inbox`].\nuse crate::feeds::api::{self, Add};\n",
            &[],
        );
        check_insides("use crate::chat::room::Room;\nuse crate::ids::Id;\n", &[]);
    }

    #[test]
    fn users_of_openraft_are_found() {
        let check = |path: &str, text: &str| raft_library(&File::new(path, text)).len();
        assert_eq!(check("cluster/raft/src/group.rs", "use openraft::Raft;\n"), 0);
        assert_eq!(check("b.rs", "// openraft::Raft\nconst A: &str = \"openraft::Raft\";\n"), 0);
        assert_eq!(check("cluster/src/slots.rs", "use openraft::Raft;\n"), 1);
    }
}
