//! The operator's manual, word for word, on machines that share nothing: install, upload, kill, lose a disk, grow, drain,
//! back up, restore, recover.
//!
//! A machine is a network namespace with a host name and a root folder of its own. Commands and settings are read from the
//! manual. Only `sudo` and `systemctl` are stand-ins; the latter runs the command of the packaged unit.

use std::fs;
use std::process::Command;

use chaos::wires;
use testkit::{ROOT, program, wait_until};

use crate::faults::in_namespaces;
use crate::load::Load;
use crate::machines::{Machines, curl, host, is_ready, number, url};

const OPERATE: &str = "docs/operate.md";
const DISASTERS: &str = "docs/disasters.md";
const BACKUP: &str = "docs/backup.md";
const RESTORE: &str = "docs/restore.md";

/// Sizes of objects: one message between nodes, several, and several parts.
const SIZES: [usize; 3] = [20_000, 1_500_000, 9_000_000];

/// Shards move one at a time, and each takes seconds. The clients register, speak plain HTTP, and post faster than a person.
const SETTINGS: [(&str, &str); 4] = [
    ("ROOST_SHARDS", "2"),
    ("ROOST_SITE", "{registration = 'open'}"),
    ("ROOST_SAFETY", "{plain_networks = '::/0'}"),
    ("ROOST_LIMITS", "[{name = 'member_posts', mode = 'off'}]"),
];

/// Runs the script `$1` on the machine `$0`, which has the programs of this one. The mounts end with the script.
const ENTER: &str = r#"set -e
    hostname "$0"
    for folder in /bin /dev /lib /lib64 /proc /sbin /usr; do
        if [ -e $folder ]; then mkdir -p "$0$folder" && mount --rbind $folder "$0$folder"; fi
    done
    exec chroot "$0" bash -c "$1""#;

/// Begins each script. A node takes the place of the shell.
const SHELL: &str = r#"set -euo pipefail
    sudo() { if [ "$1" = -u ]; then shift 2; fi; "$@"; }
    roost() {
        if [[ $1 = node || $* = *--start* ]]; then echo $$ >/roost.pid && exec /roost "$@"; fi
        timeout 180 /roost "$@"
    }
    systemctl() {
        case "$*" in
            "enable --now roost" | "start roost") $(sed -n 's/^ExecStart=//p' /roost.service) ;;
            "stop roost") kill "$(cat /roost.pid)" ;;
            *) return 1 ;;
        esac
    }
"#;

#[test]
fn the_manual_works_on_machines_that_share_nothing() {
    in_namespaces("operate::the_manual_works", follow_the_manual);
}

fn follow_the_manual() {
    assert!(wires::is_here(), "it needs the namespaces of its test");
    let mut machines = Machines::without_nodes("operate");
    machines.settings = SETTINGS.into();
    install(&mut machines);
    lose_a_disk(&mut machines);
    grow_and_drain(&mut machines);
    back_up_and_restore(&mut machines);
}

#[test]
fn the_page_on_disasters_brings_one_machine_of_three_back() {
    in_namespaces("operate::the_page_on_disasters", || {
        let mut machines = Machines::without_nodes("disaster");
        machines.settings = SETTINGS.into();
        install(&mut machines);
        lose_the_quorum(&mut machines);
        recover(&mut machines);
        refuse_and_replace(&mut machines);
    });
}

/// Every command that an operator may then try refers to the manual's page.
fn lose_the_quorum(machines: &mut Machines) {
    machines.put('b', SIZES[0]);
    machines.wait_for_copies(3, 0);
    machines.kill('c');
    // From here on, `a` has all that is acknowledged. It need not know that it is.
    machines.put('b', SIZES[1]);
    machines.kill('b');
    wipe(machines, 'c');
    wait_until("/readyz explains it", || {
        let said = String::from_utf8(curl(&[&(url('a') + "/readyz")]).stdout).expect("it is UTF-8");
        ["meta", "b, c", DISASTERS].iter().all(|it| said.contains(it)).then_some(()).ok_or(said)
    });
    machines.launch('c', shell('c', &quote(OPERATE, "systemctl enable")));
    for line in ["nodes drain b", "nodes remove b", "backups create /mnt/backup/roost"] {
        machines.refuses(line, DISASTERS);
    }
    let status = run(machines, 'a', &quote(OPERATE, "sudo roost status"));
    assert!(status.contains(DISASTERS), "{status}");
    wait_until("an empty node is told why it cannot join", || {
        machines.log('c').contains(DISASTERS)
    });
    machines.kill('c');
}

fn recover(machines: &mut Machines) {
    run(machines, 'a', &quote(DISASTERS, "systemctl stop"));
    machines.stop('a');
    for words in ["sudo mv", "sudo cp", "sudo install"] {
        run(machines, 'a', &quote(DISASTERS, words));
    }
    let read_only = "mount --bind -o ro /var/lib/roost-old /var/lib/roost-old\n";
    let report =
        run(machines, 'a', &format!("{read_only}{}", quote(DISASTERS, "roost roost recover")));
    assert!(report.starts_with(&quote(DISASTERS, "Cluster home")), "{report}");
    assert!(report.contains("Blobs: 2 found") && !report.contains("MISSING"), "{report}");

    rename_cluster(machines, 'a', "peers = ");
    start(machines, "a", &format!("{read_only}{}", quote(DISASTERS, "--start --config")));
    machines.check(&SIZES[..2]);
    run(machines, 'a', "kill -s INT $(cat /roost.pid)");
    machines.stop('a');
    start(machines, "a", &quote(DISASTERS, "systemctl start"));
}

fn refuse_and_replace(machines: &mut Machines) {
    let enable = quote(OPERATE, "systemctl enable");
    machines.launch('b', shell('b', &enable));
    let refusal = quote(DISASTERS, "another secret");
    wait_until("the old node is refused", || machines.log('b').contains(&refusal));
    assert!(!is_ready('b') && is_ready('a'));
    machines.kill('b');
    for name in ['b', 'c'] {
        rename_cluster(machines, name, "b:7400");
    }
    machines.launch('b', shell('b', &enable));
    assert!(machines.failure('b').contains("data_folder_foreign"));

    for name in ['b', 'c'] {
        wipe(machines, name);
    }
    start(machines, "bc", &enable);
    machines.wait_for_copies(6, 0);
    machines.check(&SIZES[..2]);
}

/// Gives a machine the settings of the recovered cluster, with the line of peers that has these words.
fn rename_cluster(machines: &Machines, name: char, peers: &str) {
    let settings = settings()
        .replace(&quote(OPERATE, "cluster = "), &quote(DISASTERS, "cluster = "))
        .replace(&quote(OPERATE, "peers = "), &quote(DISASTERS, peers));
    fs::write(machines.folder.join(format!("{name}/etc/roost/roost.toml")), settings)
        .expect("it is ours");
}

fn install(machines: &mut Machines) {
    for name in "abcd".chars() {
        unpack(machines, name);
    }
    run(machines, 'a', &quote(OPERATE, "/dev/urandom"));
    fs::rename(machines.folder.join("a/secret"), machines.folder.join("secret"))
        .expect("it is ours");
    for name in "abcd".chars() {
        let root = machines.folder.join(name.to_string());
        fs::copy(machines.folder.join("secret"), root.join("secret")).expect("it is ours");
        run(machines, name, &quote(OPERATE, "-o roost secret"));
        fs::write(root.join("etc/roost/roost.toml"), settings()).expect("it is ours");
    }
    start(machines, "abc", &quote(OPERATE, "systemctl enable"));
    machines.open_account();
    let status = run(machines, 'b', &quote(OPERATE, "sudo roost status"));
    assert!(["a ", "b ", "c "].iter().all(|it| status.contains(it)), "{status}");
}

fn lose_a_disk(machines: &mut Machines) {
    machines.put('a', SIZES[0]);
    machines.put('b', SIZES[2]);
    machines.kill('a');
    machines.put('c', SIZES[1]);
    machines.check(&SIZES);
    machines.wait_for_copies(6, 3);
    machines.refuses("nodes drain b", "move_loses_quorum");

    wipe(machines, 'a');
    start(machines, "a", &quote(OPERATE, "systemctl enable"));
    machines.wait_for_copies(9, 0);
    // Only the copies that the repair has made are left. The other nodes run on, and have to get theirs again.
    for copies in ["b/var/lib/roost/blobs/node-2", "c/var/lib/roost/blobs/node-3"] {
        fs::remove_dir_all(machines.folder.join(copies)).expect("it is ours");
    }
    machines.check(&SIZES);
}

fn grow_and_drain(machines: &mut Machines) {
    let load = Load::new(vec![url('a'), url('b')]);
    start(machines, "d", &quote(OPERATE, "--advertise d:7400"));
    machines.refuses("nodes remove c", "node_not_empty");
    machines.refuses("nodes drain x", "node_unknown");
    let drained = run(machines, 'a', &quote(OPERATE, "sudo roost nodes drain"));
    assert!(drained.contains("c is empty"), "{drained}");
    load.check();
    assert!(!is_ready('c'));
    machines.refuses("shards move 0 c", "node_takes_nothing");
    machines.refuses("nodes remove c", "node_running");

    stop(machines, 'c');
    run(machines, 'a', &quote(OPERATE, "sudo roost nodes remove"));
    machines.wait_for_copies(9, 0);
    machines.check(&SIZES);
    machines.launch('c', shell('c', &quote(OPERATE, "systemctl enable")));
    wait_until("c is refused", || machines.log('c').contains("node_removed"));
    machines.kill('c');
}

fn back_up_and_restore(machines: &mut Machines) {
    run(machines, 'a', &quote(BACKUP, "sudo roost backups create"));
    for name in "abd".chars() {
        machines.kill(name);
    }
    for name in "abcd".chars() {
        wipe(machines, name);
        let settings =
            settings().replace(&quote(OPERATE, "cluster = "), &quote(RESTORE, "cluster = "));
        fs::write(machines.folder.join(format!("{name}/etc/roost/roost.toml")), settings)
            .expect("it is ours");
    }
    start(machines, "abc", &quote(RESTORE, "roost.toml --restore"));
    for name in ['a', 'b', 'c'] {
        run(machines, name, "kill -s INT $(cat /roost.pid)");
        machines.stop(name);
        start(machines, &name.to_string(), &quote(OPERATE, "systemctl enable"));
    }
    machines.wait_for_copies(9, 0);
    // With the session from before the backup.
    machines.check(&SIZES);
}

/// Makes a machine as it is when the package has been installed.
fn unpack(machines: &Machines, name: char) {
    let root = machines.folder.join(name.to_string());
    for folder in ["etc/roost", "mnt/backup/roost", "tmp", "var/lib/roost"] {
        fs::create_dir_all(root.join(folder)).expect("it is ours");
    }
    fs::hard_link(program("roost"), root.join("roost")).expect("it is ours");
    fs::copy(format!("{ROOT}/node/tools/package/roost.service"), root.join("roost.service"))
        .expect("it is ours");
    let hosts = ['a', 'b', 'c', 'd'].map(|it| format!("{} {it}\n", host(it))).concat();
    // A user namespace has only one user.
    let users = "roost:x:0:0::/:/bin/false\n";
    let files = [("hosts", &*hosts), ("nsswitch.conf", "hosts: files\n"), ("passwd", users)];
    for (file, text) in files {
        fs::write(root.join("etc").join(file), text).expect("it is ours");
    }
}

fn wipe(machines: &Machines, name: char) {
    let data = machines.folder.join(format!("{name}/var/lib/roost"));
    fs::remove_dir_all(&data).expect("it is ours");
    fs::create_dir(&data).expect("it is ours");
}

/// Starts nodes with a command, and waits until they are ready.
fn start(machines: &mut Machines, names: &str, command: &str) {
    for name in names.chars() {
        machines.launch(name, shell(name, command));
    }
    for name in names.chars() {
        wait_until(&format!("{name} is ready"), || is_ready(name));
    }
}

fn stop(machines: &mut Machines, name: char) {
    run(machines, name, &quote(OPERATE, "sudo systemctl stop"));
    machines.stop(name);
}

/// Runs a command that has to succeed. Returns what it prints.
fn run(machines: &Machines, name: char, command: &str) -> String {
    let output = shell(name, command).current_dir(&machines.folder).output().expect("it starts");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{name}: {command}\n{errors}");
    String::from_utf8(output.stdout).expect("it is UTF-8")
}

fn shell(name: char, command: &str) -> Command {
    let within = wires::within(number(name));
    let mut shell = testkit::local_cluster::command(&within[0]);
    shell.args(&within[1..]).args(["unshare", "--mount", "--uts", "sh", "-c", ENTER]);
    shell.args([name.to_string(), format!("{SHELL}{command}")]).env_remove("TMPDIR");
    shell
}

/// The first line of code on a page, in a block or in the text, that contains these words.
fn quote(page: &str, words: &str) -> String {
    let text = fs::read_to_string(format!("{ROOT}/{page}")).expect("it is ours");
    // A fence has three backticks, so every second piece is code as well.
    let mut code = text.split('`').skip(1).step_by(2).flat_map(str::lines);
    let line = code.find(|it| it.contains(words));
    line.unwrap_or_else(|| panic!("{page} has no command with `{words}`")).to_owned()
}

/// The first settings that the manual shows.
fn settings() -> String {
    let text = fs::read_to_string(format!("{ROOT}/{OPERATE}")).expect("it is ours");
    let (_, block) = text.split_once("```toml\n").expect("there are settings");
    block.split_once("```").expect("a block ends").0.to_owned()
}
