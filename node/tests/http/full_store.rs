//! A blob store on a disk that fills up. The test mounts a small one in a namespace of its own, and runs a part of itself
//! there.
//!
//! Covers: `blob-store`, `blobs`, `media`.

use std::env::current_exe;
use std::fs;
use std::path::Path;
use std::process::Command;

use rig::{Rig, ask, quick};
use testkit::{folder, skip, until};

use crate::files::{fetch_as, processed, upload};

/// Name of the folder where the disk is mounted.
const DISK: &str = "full-store";

/// Bytes that cannot be compressed.
fn noise(length: usize) -> Vec<u8> {
    let mut state = 1_u32;
    let next = |_| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        state.to_be_bytes()[0]
    };
    (0..length).map(next).collect()
}

#[test]
fn a_full_disk_refuses_uploads_and_keeps_nothing_of_them() {
    let script = r#"mount -t tmpfs -o size=4m tmpfs "$1" && echo mounted &&
        exec "$0" --ignored --exact full_store::on_the_small_disk"#;
    let mut command = Command::new("unshare");
    command.args(["-Urm", "sh", "-c", script]).arg(current_exe().unwrap()).arg(folder(DISK));
    match command.output() {
        Ok(output) if output.stdout.starts_with(b"mounted") => {
            let said = String::from_utf8_lossy(&output.stdout);
            assert!(said.contains("ok. 1 passed"), "{said}");
        }
        other => skip(&format!("no file system can be mounted: {other:?}")),
    }
}

#[tokio::test]
#[ignore = "a part of the test above, which mounts its disk"]
async fn on_the_small_disk() {
    let disk = Path::new(env!("CARGO_TARGET_TMPDIR")).join(DISK);
    let place = disk.join("store").display().to_string();
    let rig = Rig::start(&quick().with("blobs", "place", place)).await;
    let ann = rig.register("ann").await;
    let check_shown = async |file: &str, bytes: &[u8]| {
        let shown = fetch_as(&rig, &ann, &format!("/media/{}/{file}/original", ann.id)).await;
        assert!(shown.body == bytes, "{}", shown.head);
    };
    let usage = async || rig.send(ask("GET /v2/me/storage").token(&ann.token)).await.json();
    let bytes = noise(2_000_000);
    let first = processed(&rig, &ann, "first", &bytes[..500_000]).await;
    let before = usage().await;
    fs::write(disk.join("filler"), vec![1; 3_400_000]).unwrap();

    // One is written at once, one in parts. The beginning of each fits.
    for length in [800_000, bytes.len()] {
        let refused = upload(&rig, &ann, "second", &bytes[..length]).await;
        assert_eq!((refused.status, &*refused.code()), (507, "storage_full"), "{refused:?}");
        let stored = || fs::read_dir(disk.join("store/blobs").join(&ann.id)).unwrap().count();
        until("only the first file is on the disk", async || stored() == 1).await;
    }
    assert_eq!(usage().await, before);
    let listed = rig.send(ask("GET /v2/me/files").token(&ann.token)).await;
    assert!(listed.text().contains("first") && !listed.text().contains("second"), "{listed:?}");
    check_shown(first["file"].as_str().unwrap(), &bytes[..500_000]).await;

    fs::remove_file(disk.join("filler")).unwrap();
    let second = processed(&rig, &ann, "second", &bytes).await;
    check_shown(second["file"].as_str().unwrap(), &bytes).await;
    rig.stop().await;
}
