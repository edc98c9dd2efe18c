//! Who may use whom.

use std::collections::BTreeSet;

use crate::fault::Fault;
use crate::file::File;
use crate::manifest;
use crate::paths::{Path, paths};

/// Our crates, and which of ours each is built with. A new edge is a decision.
const LAYERS: [(&str, &[&str]); 44] = [
    ("entity-derive", &[]),
    ("entity", &["entity-derive"]),
    ("config", &[]),
    ("probe", &[]),
    ("cluster", &["entity", "probe"]),
    ("wal", &["probe"]),
    ("engine", &["entity"]),
    ("engine-fjall", &["engine", "entity"]),
    ("tasks", &[]),
    ("raft", &["cluster", "engine", "entity", "probe", "tasks", "wal"]),
    // Tests only, and what those use is free.
    ("replication", &[]),
    ("quic", &["cluster", "entity", "tasks"]),
    ("runtime", &["cluster", "engine", "entity", "probe", "raft", "tasks", "wal"]),
    // What a service is simulated with is in its folder, and in nothing that ships.
    ("workload", &["chance", "entity"]),
    ("base", &["entity", "probe", "workload"]),
    ("files", &["base", "entity", "probe", "workload"]),
    ("links", &["base", "entity", "probe", "workload"]),
    ("social", &["base", "entity", "files", "probe", "workload"]),
    ("chat", &["base", "entity", "files", "probe", "social", "workload"]),
    ("actors", &["base", "chat", "entity", "files", "links", "probe", "social", "workload"]),
    // What its workers do to the world is theirs: what needs heavy libraries is in a leaf crate of its own.
    ("pool", &["actors", "cluster", "entity", "runtime", "tasks"]),
    // Protocols of others are pure functions to operations on services; the server has their sockets.
    ("sqs", &["actors", "entity"]),
    // What stores bytes and speaks HTTP with object storages stays here.
    ("blobs", &["actors", "cluster", "entity", "runtime", "tasks", "pool"]),
    ("s3", &["actors", "blobs", "entity"]),
    ("http-cache", &[]),
    ("images", &[]),
    // What a node and the process that runs FFmpeg tell each other.
    ("transcode", &[]),
    // That process: FFmpeg stays here.
    ("media-worker", &["transcode"]),
    // The worker of uploaded files; decoders of pictures are behind `images`.
    ("pictures", &["actors", "blobs", "entity", "images", "runtime", "pool"]),
    // The worker of videos; it starts the process that runs FFmpeg, and links none of it.
    (
        "video",
        &[
            "actors",
            "blobs",
            "cluster",
            "entity",
            "pictures",
            "runtime",
            "tasks",
            "transcode",
            "pool",
        ],
    ),
    // Libraries for mail, push services and their keys stay here.
    ("senders", &["actors", "config", "entity", "runtime", "tasks", "pool"]),
    (
        "server",
        &[
            "actors",
            "blobs",
            "cluster",
            "config",
            "http-cache",
            "engine",
            "engine-fjall",
            "entity",
            "pictures",
            "probe",
            "quic",
            "raft",
            "runtime",
            "s3",
            "senders",
            "sqs",
            "tasks",
            "video",
            "wal",
            "web",
            "pool",
        ],
    ),
    ("web", &[]),
    ("tables", &[]),
    ("import", &["entity", "server", "tables"]),
    (
        "bench",
        &[
            "blobs",
            "cluster",
            "engine",
            "engine-fjall",
            "entity",
            "images",
            "import",
            "probe",
            "quic",
            "raft",
            "runtime",
            "senders",
            "server",
            "tasks",
            "video",
            "wal",
        ],
    ),
    ("node", &["bench", "import", "probe", "server"]),
    (
        "simulations",
        &[
            "actors",
            "chance",
            "cluster",
            "config",
            "engine",
            "entity",
            "entity-derive",
            "probe",
            "raft",
            "runtime",
            "seeded-entropy",
            "server",
            "tasks",
            "tidy",
            "wal",
            "workload",
        ],
    ),
    // It sees no node from within: processes are asked as their clients ask them.
    ("chaos", &["chance", "cluster", "entity"]),
    ("chance", &[]),
    ("fuzz", &[]),
    ("seeded-entropy", &[]),
    ("testkit", &[]),
    ("tidy", &[]),
];

/// The crates that must not see a runtime or I/O, so that a handler cannot either.
const PURE: [&str; 8] =
    ["actors", "base", "chat", "entity", "files", "links", "social", "workload"];

/// What the crates of [`PURE`] are built with, besides ours. It is complete.
const PURE_DEPENDENCIES: [&str; 11] = [
    "bytes",
    "crc32c",
    "ipnet",
    "jiff",
    "qrcodegen",
    "rkyv",
    "schemars",
    "serde",
    "serde_json",
    "sha2",
    "unicode-normalization",
];

/// Finds dependencies that the layers do not allow.
pub fn edges(file: &File) -> Vec<Fault> {
    let Some(package) = manifest::package(&file.text).filter(|_| file.name() == "Cargo.toml")
    else {
        return Vec::new();
    };
    let Some((_, allowed)) = LAYERS.iter().find(|it| it.0 == package) else {
        let message = format!("`{package}` is not in the layer table of simulations/tidy");
        return vec![Fault::new(&file.path, 1, "edges", message)];
    };
    let mut faults = Vec::new();
    for dependency in manifest::dependencies(&file.text) {
        let name = dependency.name.as_str();
        let is_ours = LAYERS.iter().any(|it| it.0 == name);
        let message = if is_ours && !allowed.contains(&name) {
            format!("`{package}` must not see `{name}`")
        } else if !is_ours && PURE.contains(&package) && !PURE_DEPENDENCIES.contains(&name) {
            format!("`{package}` is pure; `{name}` is not among what it may be built with")
        } else {
            continue;
        };
        faults.push(Fault::new(&file.path, dependency.line, "edges", message));
    }
    faults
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
    fn check_edges(package: &str, dependencies: &str, expected: &[usize]) {
        let text = format!("[package]\nname = \"{package}\"\n[dependencies]\n{dependencies}");
        let faults = edges(&File::new("a/Cargo.toml", &text));
        let lines: Vec<usize> = faults.iter().map(|it| it.line).collect();
        assert_eq!(lines, expected, "{package}");
    }

    #[test]
    fn edges_are_checked() {
        check_edges("actors", "serde = \"1\"\ntokio = \"1\"\ncluster.workspace = true\n", &[5, 6]);
        check_edges("actors", "entity.workspace = true\n[dev-dependencies]\ntokio = \"1\"\n", &[]);
        check_edges("cluster", "tokio = \"1\"\nnode.workspace = true\n", &[5]);
        check_edges("simulations", "cluster.workspace = true\nserver.workspace = true\n", &[]);
        check_edges("surprise", "", &[1]);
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
