//! The dependency closure of the library `roost`: every application pays for each of these crates with build time.

use std::collections::{BTreeMap, BTreeSet};

use crate::fault::Fault;
use crate::file::SourceFile;
use crate::layers::crates;
use crate::manifest;

const LIBRARY: &str = "roost";

/// Our crates in the closure. Of the services it has only `base`.
const OURS: &str = "authentication backup base blob-store boot centrifugo client cluster config engine \
    engine-fjall entity entity-derive fdb gateway jwt operator outbound probe quic raft runtime server \
    simulator tasks wal workflows workload";

/// The third-party crates that these depend on.
const OTHERS: &str = "age argon2 async-trait axum base64 blake3 bytes clap clap_complete console crc32c data-encoding encoding_rs fjall \
    form_urlencoded futures getrandom h2 hashbrown heck hmac http http-body-util http-range-header httpdate humantime \
    hyper hyper-rustls hyper-util indicatif ipnet itertools jiff libc lsm-tree lz4_flex matchit mimalloc object_store openraft \
    openraft-rt openraft-rt-tokio percent-encoding proc-macro2 prometheus prost qrcodegen quinn quinn-proto quote ractor \
    rand rcgen reqwest ring rkyv rustix rustls rustls-webpki schemars serde serde_json \
    serde_path_to_error sha1 sha2 socket2 strsim syn thiserror time tokio tokio-rustls tokio-tungstenite toml \
    tower-service tracing tracing-subscriber unicode-normalization webpki-root-certs \
    webpki-roots xxhash-rust zlib-rs";

/// Behind a feature that few applications turn on.
const OPTIONAL: (&str, &str) = ("server", "fdb-client");

/// Finds dependencies that add a crate to the closure.
pub fn growth(files: &[SourceFile]) -> Vec<Fault> {
    let mut unvisited: BTreeMap<_, _> = crates(files).map(|(_, name, file)| (name, file)).collect();
    let allowed: BTreeSet<_> = OURS.split(' ').chain(OTHERS.split(' ')).collect();
    let (mut reached, mut faults) = (vec![LIBRARY.to_owned()], Vec::new());
    while let Some(package) = reached.pop() {
        let Some(file) = unvisited.remove(package.as_str()) else { continue };
        for dependency in manifest::dependencies(&file.text) {
            let name = dependency.name;
            if allowed.contains(name.as_str()) {
                reached.push(name);
            } else if (package.as_str(), name.as_str()) != OPTIONAL {
                let message =
                    format!("every application would build `{name}`; move its use to a plugin");
                faults.push(Fault::new(&file.path, dependency.line, "closure", message));
            }
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crates_are_found_at_any_depth_of_the_closure_and_not_outside_it() {
        let files = [
            ("roost", "server = \"1\""),
            ("server", "backup = \"1\"\nfdb-client = \"1\"\n[dev-dependencies]\nsocial = \"1\""),
            ("backup", "files = \"1\"\ntokio = \"1\"\ntantivy = \"1\""),
            ("s3", "files = \"1\""),
        ]
        .map(|(name, uses)| {
            let text = format!("[package]\nname = \"{name}\"\n[dependencies]\n{uses}\n");
            SourceFile::new(&format!("{name}/Cargo.toml"), &text)
        });
        let found: Vec<_> =
            growth(&files).iter().map(|it| format!("{}:{}", it.path, it.line)).collect();
        assert_eq!(found, ["backup/Cargo.toml:4", "backup/Cargo.toml:6"]);
    }
}
