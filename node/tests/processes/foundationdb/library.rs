//! Refusals that need no server.

use std::fs;
use std::process::Command;

use testkit::program;

use crate::machines::Machines;

/// Starts `a`, and expects it to end with a code.
#[track_caller]
pub(super) fn assert_refused(machines: &mut Machines, code: &str) {
    machines.spawn('a');
    let said = machines.failure('a');
    assert!(said.contains(code), "{said}");
}

#[test]
fn the_program_needs_no_library_and_says_which_one_it_wants() {
    let linked = Command::new("ldd").arg(program("roost")).output().unwrap();
    assert!(linked.status.success() && !String::from_utf8_lossy(&linked.stdout).contains("fdb"));

    let mut machines = Machines::without_nodes("fdb-library");
    machines.settings = vec![("ROOST_LEDGER", "etcd:x")];
    assert_refused(&mut machines, "foundationdb:CLUSTER-FILE");
    // It hides a library that is installed.
    machines.settings =
        vec![("ROOST_LEDGER", "foundationdb:fdb.cluster"), ("LD_LIBRARY_PATH", ".")];
    fs::write(machines.folder.join("libfdb_c.so"), "no library").unwrap();
    assert_refused(&mut machines, "ledger_library_missing");
    assert!(machines.log('a').contains("foundationdb-clients"));

    fs::write(machines.folder.join("old.c"), "int fdb_get_max_api_version(void) { return 610; }")
        .unwrap();
    let mut compile = Command::new("cc");
    compile.args(["-shared", "-fPIC", "-o", "libfdb_c.so", "old.c"]).current_dir(&machines.folder);
    assert!(compile.status().unwrap().success());
    assert_refused(&mut machines, "ledger_library_old");
    assert!(!machines.folder.join("a").exists(), "nothing was founded");
}
