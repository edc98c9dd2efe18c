//! Confinement cannot be undone, so the test runs itself again in a child process.

use std::env::current_exe;
use std::fs::File;
use std::os::unix::net::UnixDatagram;
use std::process::{Command, exit};

use confine::{ProcessLimits, confine};

/// Set in the child process.
const CHILD: &str = "ROOST_TEST_CONFINED";

/// Exit code of a child that has passed. A child that has run no test exits with 0.
const PASSED: i32 = 42;

#[test]
fn files_and_sockets_cannot_be_opened() {
    let program = current_exe().unwrap();
    let open = || {
        let results = [File::open(&program).map(drop), UnixDatagram::unbound().map(drop)];
        results.map(|it| it.err()?.raw_os_error())
    };
    assert_eq!(open(), [None, None]);
    if testkit::variable(CHILD).is_some() {
        confine(ProcessLimits { address_bytes: 4 << 30, cpu_seconds: None }).unwrap();
        assert_eq!(open(), [Some(libc::EPERM); 2]);
        exit(PASSED);
    }
    let child = Command::new(&program).arg("--nocapture").env(CHILD, "1").output().unwrap();
    assert_eq!(child.status.code(), Some(PASSED), "{child:?}");
}
