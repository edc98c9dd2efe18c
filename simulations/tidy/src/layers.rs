//! Layers: which crate may use which, and which service may use what of another.

use std::collections::{BTreeMap, BTreeSet};

use crate::fault::Fault;
use crate::file::SourceFile;
use crate::lex::SourceToken;
use crate::manifest;
use crate::paths::{ImportPath, paths};

/// The dependencies of code that runs in a node.
const RUNTIME: &str = "cluster config entity probe runtime tasks";

/// The crates of services.
const SERVICES: &str = "actors/* stores";

/// The crates that any plugin may use besides these and [`RUNTIME`].
const PLUGIN: &str = "blob-maintenance blob-store blobs boot client confine gateway images jwt key-migration outbound";

/// The crate that has all services. Only a row that names it allows it.
const ALL_SERVICES: &str = "actors";

/// Crates, and their allowed dependencies among ours. Both are names, or `a/*` for the crates directly in the folder
/// `a`. The first row that fits counts. A new edge is a design decision; dependencies of tests are exempt.
const LAYERS: &[(&str, &[&str])] = &[
    ("entity", &["entity-derive probe"]),
    ("cluster", &["entity probe"]),
    ("wal", &["probe"]),
    ("engine engine-fjall", &["engine entity"]),
    ("raft", &["cluster engine entity probe tasks wal"]),
    ("quic", &["cluster entity tasks"]),
    ("fdb", &["cluster entity probe tasks"]),
    ("fdb-client", &["entity fdb tasks"]),
    ("runtime", &["cluster engine entity fdb probe raft tasks wal"]),
    ("workload", &["entity"]),
    ("simulator", &["base cluster entity workflows workload"]),
    // A service's simulation code is in its folder, and never ships.
    ("stores", &[SERVICES, "actors/stores/* entity probe workload"]),
    ("actors actors/*", &[SERVICES, "entity probe workload"]),
    ("actors/stores/*", &["resp"]),
    ("actors/examples/* faulty", &["roost"]),
    ("boot", &["cluster/*"]),
    ("jwt outbound", &[RUNTIME, "outbound"]),
    ("client gateway", &[RUNTIME, "base boot"]),
    ("authentication", &[RUNTIME, "base boot gateway jwt outbound"]),
    ("operator", &[RUNTIME, "base blob-store boot client fdb gateway workflows"]),
    // The server depends on no service.
    ("server", &[RUNTIME, "backup boot client cluster/* gateway operator"]),
    ("roost", &[RUNTIME, "backup base centrifugo node/core/* simulator workflows"]),
    // The libraries of plugins do not see the gateway. FFmpeg stays in `media-worker`.
    ("images isolate transcode web-pages", &["confine tasks"]),
    ("media-worker", &["confine transcode"]),
    ("blob-store blobs search-view", &[RUNTIME, "base blob-store files search"]),
    ("backup", &[RUNTIME, "base blob-store boot fdb gateway"]),
    // Plugins use each other only as these rows say.
    ("crawler-plugin", &[RUNTIME, SERVICES, PLUGIN, "web-pages"]),
    ("drive-plugin media", &[RUNTIME, SERVICES, PLUGIN, "media proxy transcode"]),
    ("functions", &[RUNTIME, SERVICES, PLUGIN, "isolate proxy resp"]),
    ("maintenance", &[RUNTIME, SERVICES, PLUGIN, "backup engine engine-fjall"]),
    ("monitoring", &[RUNTIME, "gateway operator outbound senders telemetry"]),
    ("redis-port", &[RUNTIME, SERVICES, PLUGIN, "rdb resp"]),
    ("search-plugin", &[RUNTIME, SERVICES, PLUGIN, "search-view"]),
    ("node/plugins/* node/plugins/*/*", &[RUNTIME, SERVICES, PLUGIN]),
    ("demo drive-sync", &["base boot client drive entity"]),
    (
        "bench",
        &[
            RUNTIME,
            "blobs boot client cluster/* drive-sync images media search-plugin senders testkit",
        ],
    ),
    ("rig", &[RUNTIME, "boot gateway node roost server testkit"]),
    // Only the programs and the simulations are built with all services.
    ("lean", &["actors roost search-plugin"]),
    (
        "node",
        &[
            RUNTIME,
            "actors node/core/* node/plugins/* node/plugins/*/*",
            "demo drive-sync roost roost-new",
        ],
    ),
    (
        "simulations",
        &[RUNTIME, "actors boot centrifugo cluster/* gateway search-view simulations/*"],
    ),
    // It has no access to a node's internals: it calls processes as their clients do.
    ("chaos", &["cluster entity testkit workload"]),
];

/// The crates that must not see a runtime or I/O, so that a handler cannot either.
const PURE: &str = "actors actors/* actors/stores/* entity workload";

/// The complete list of third-party dependencies of the crates in [`PURE`].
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

/// The model builds its operations on the channels and combinators of `futures`. Services get `join` from the model.
const MODEL_DEPENDENCY: (&str, &str) = ("entity", "futures");

/// Paths that would let a protocol act as another caller than the one that the gateway's admission has authenticated.
const BACK_DOORS: [[&str; 2]; 3] =
    [["Caller", "Operator"], ["driver", "RequestScope"], ["RequestContext", "new"]];

/// The plugins that have work of their own, which they do as the operator. `centrifugo` renders channels, and keeps those
/// of the operator's back ends. All others only serve callers.
const WITH_OWN_WORK: &[&str] = &[
    "backup/",
    "centrifugo/",
    "crawler/crawler-plugin/",
    "edge/acme/",
    "edge/functions/",
    "files/blob-maintenance/",
    "files/blobs/",
    "files/media/src/pictures/",
    "files/media/src/video/",
    "maintenance/",
    "migrations/",
    "search/search-view/",
    "social/senders/",
    "warehouse/",
];

/// The folder of each of our crates, with its name and its manifest.
pub fn crates(files: &[SourceFile]) -> impl Iterator<Item = (&str, &str, &SourceFile)> {
    files.iter().filter_map(|file| {
        Some((file.path.strip_suffix("/Cargo.toml")?, manifest::package(&file.text)?, file))
    })
}

/// Finds dependencies that the layers do not allow. A crate without a row may use none of ours.
pub fn edges(files: &[SourceFile]) -> Vec<Fault> {
    let folders: BTreeMap<&str, &str> =
        crates(files).map(|(folder, name, _)| (name, folder)).collect();
    let mut faults = Vec::new();
    for (folder, package, file) in crates(files) {
        let row = LAYERS.iter().find(|it| fits(it.0, package, folder));
        let allowed = row.map_or(&[][..], |it| it.1);
        let is_pure = fits(PURE, package, folder);
        for dependency in manifest::dependencies(&file.text) {
            let name = dependency.name.as_str();
            let message = match folders.get(name) {
                Some(folder) if !allowed.iter().any(|it| fits(it, name, folder)) => {
                    format!("`{package}` must not see `{name}`")
                }
                None if (package, name) == MODEL_DEPENDENCY => continue,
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

/// Whether one of `patterns` matches a crate.
fn fits(patterns: &str, package: &str, folder: &str) -> bool {
    let is_in = |pattern: &str| {
        let (wanted, parts) = (pattern.split('/'), folder.split('/'));
        wanted.clone().count() == parts.clone().count()
            && wanted.zip(parts).all(|(it, part)| it == "*" || it == part)
    };
    patterns
        .split(' ')
        .any(|it| it == package || (it.ends_with("/*") && package != ALL_SERVICES && is_in(it)))
}

/// Finds plugins that bypass the gateway's admission.
pub fn back_doors(file: &SourceFile) -> Vec<Fault> {
    let within = file.path.strip_prefix("node/plugins/");
    if within.is_none_or(|path| WITH_OWN_WORK.iter().any(|it| path.starts_with(it))) {
        return Vec::new();
    }
    let is_back_door = |path: &ImportPath| {
        path.parts.windows(2).any(|it| BACK_DOORS.iter().any(|door| it == door))
    };
    let message = "a protocol runs operations with the `Pass` of `Gateway::enter`";
    let named = paths(file).into_iter().filter(is_back_door).map(|it| it.line);
    let contexts = file.tokens.windows(7).filter(|it| is_worker_context(it)).map(|it| it[4].line);
    named.chain(contexts).map(|line| Fault::new(&file.path, line, "door", message)).collect()
}

/// Whether the fifth of seven tokens calls `Client::context` or `context_as`. `Peers::context` is the node's clock.
fn is_worker_context(tokens: &[SourceToken]) -> bool {
    let is_of_peers = tokens[2].is("peers") || (tokens[0].is("peers") && tokens[1].is("("));
    let is_context = tokens[4].is("context") && tokens[6].is(")") && !is_of_peers;
    tokens[3].is(".") && tokens[5].is("(") && (is_context || tokens[4].is("context_as"))
}

/// Finds services that use more of another one than its `api`; workloads use each other as well.
pub fn insides(files: &[SourceFile]) -> Vec<Fault> {
    let services: BTreeSet<&str> = files.iter().filter_map(service).collect();
    // The first segment of a service's path: the name of its crate, or `crate`.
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

/// The only crate that uses openraft.
const RAFT: &str = "cluster/raft/";

/// The tests of that crate.
const RAFT_TESTS: &str = "cluster/raft-tests/";

/// Finds files elsewhere that name openraft.
pub fn raft_library(file: &SourceFile) -> Vec<Fault> {
    if file.path.starts_with(RAFT) || file.path.starts_with(RAFT_TESTS) {
        return Vec::new();
    }
    let named = paths(file).into_iter().filter(|it| it.begins(&["openraft"]));
    let first = named.into_iter().find(|it| it.is_import || it.parts.len() > 1);
    let message = format!("names openraft; only {RAFT} may");
    first.into_iter().map(|it| Fault::new(&file.path, it.line, "openraft", &*message)).collect()
}

/// The service a file belongs to: the name of its folder.
fn service(file: &SourceFile) -> Option<&str> {
    file.service().map(|(name, _)| name)
}

/// The other service whose private items `path` names.
fn reached<'a>(path: &'a ImportPath, user: &str, services: &BTreeSet<&str>) -> Option<&'a str> {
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
            SourceFile::new(&format!("{folder}/Cargo.toml"), &text)
        };
        let others = [
            ("actors/all", "actors"),
            ("actors/base", "base"),
            ("cluster/core", "cluster"),
            ("node/core/gateway", "gateway"),
            ("node/plugins/files/s3", "s3"),
        ];
        let mut files = Vec::from(others.map(|(folder, name)| manifest(folder, name, "")));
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
        check_edges("node/plugins/mqtt", "base.workspace = true\ngateway.workspace = true\n", &[]);
        check_edges("node/plugins/mqtt", "actors.workspace = true\ns3.workspace = true\n", &[4, 5]);
        check_edges("node/core/cache", "gateway.workspace = true\n", &[4]);
        check_edges("surprise", "cluster.workspace = true\n", &[4]);
    }

    #[test]
    fn back_doors_are_found() {
        let check = |path: &str, text: &str| back_doors(&SourceFile::new(path, text)).len();
        let text = "const A: Caller = Caller::Operator;\nlet cx = client.context();\nclient.context_as(a);\n\
                    router.peers().context().now();\npeers.context();\n";
        assert_eq!(check("node/plugins/files/s3/src/a.rs", text), 3);
        assert_eq!(check("node/plugins/files/media/src/video/a.rs", text), 0);
    }

    #[track_caller]
    fn check_insides(text: &str, expected: &[usize]) {
        let files = [
            SourceFile::new("actors/chat/src/chat/room.rs", text),
            SourceFile::new("actors/social/src/feeds/mod.rs", ""),
            SourceFile::new("actors/base/src/ids.rs", ""),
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
        let check = |path: &str, text: &str| raft_library(&SourceFile::new(path, text)).len();
        assert_eq!(check("cluster/raft/src/group.rs", "use openraft::Raft;\n"), 0);
        assert_eq!(check("b.rs", "// openraft::Raft\nconst A: &str = \"openraft::Raft\";\n"), 0);
        assert_eq!(check("cluster/core/src/slots.rs", "use openraft::Raft;\n"), 1);
    }
}
