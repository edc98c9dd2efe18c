//! Two folders of one account, used with the programs of a shell: open files, renames, modes, holds and bad disks.

use std::fs;

use rig::{Rig, rig};
use serde_json::{Value, json};
use testkit::{folder, program, skip, until};
use tokio::process::Command;

use super::files::{noise, read, text};
use super::sharing::confirm;
use crate::access::login::Laptop;
use crate::chat::person::{NONE, Person};

/// `run FOLDER...` synchronizes each. `fails FOLDER TEXT...` expects a run to fail and to print the texts.
/// `is WORDS COMMAND...` checks the output of a command.
const FUNCTIONS: &str = r#"
exec >&2; set -ex; umask 022; export LC_ALL=C
run() { for it; do "$ROOST" sync $it --to $URL; done; }
fails() { if run "$1" >said 2>&1; then exit 1; fi; cat said; shift; for it; do grep -qF "$it" said; done; }
is() { words=$1; shift; [ "$("$@" | xargs)" = "$words" ]; }
"#;

/// Commits before and after a run that brings another device's change of the open database.
const DATABASE: &str = r#"
import os, sqlite3, subprocess
def shell(line): assert os.system('. ./functions; ' + line) == 0
def connect(file): return sqlite3.connect(file, isolation_level=None)
def total(file): it = connect(file); [[found]] = it.execute('select sum(x) from t'); it.close(); return found
one = connect('a/db'); one.executescript('create table t(x); pragma journal_mode = wal'); one.close()
shell('run a b')
one = connect('a/db'); one.execute('select * from t').fetchall()
two = connect('b/db'); two.execute('insert into t values (10)'); two.close()
for row in 1, 2:
    shell('run b; fails a "/db: it is an SQLite database in use"; run b; is db ls b')
    one.execute('insert into t values (?)', [row])
one.close()
shell('run a b')
assert [total('b/' + it) for it in sorted(os.listdir('b'))[1:]] == [10, 3]

# A closed database with a log that is kept, as on macOS, travels and is replaced. One that has crashed waits.
def crash(sql): subprocess.run(['python3', '-c', f'import os, sqlite3; it = sqlite3.connect("a/db"); it.executescript("{sql}"); os._exit(0)'], check=True)
crash('insert into t values (1)')
shell('fails a "/db: it is an SQLite"')
crash('pragma wal_checkpoint(full)')
shell('test -s a/db-wal; run a b')
two = connect('b/db'); two.execute('update t set x = 2 * x'); two.close()
shell('run b a')
assert total('a/db') == 22
"#;

/// A home with the folders `a` and `b`.
struct Home(Laptop);

impl Home {
    async fn new<'a>(name: &str, rig: &'a Rig) -> (Self, Person<'a>) {
        let (home, ann) =
            (Self(Laptop(folder(&format!("devices-{name}")))), Person::new(rig, "ann").await);
        home.write(
            "functions",
            &format!("ROOST='{}' URL={}{FUNCTIONS}", program("roost").display(), rig.url()),
        );
        home.write("token", &ann.token);
        home.does("mkdir a b").await;
        (home, ann)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.0.join(name), text).expect("it is ours");
    }

    async fn does(&self, script: &str) {
        if let Err(trace) = self.0.shell(&format!(". ./functions; {script}")).await {
            panic!("{trace}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_program_writes_to_an_open_file_is_kept() {
    let rig = rig().await;
    let (home, _) = Home::new("open", &rig).await;
    home.write("database.py", DATABASE);
    home.does(
        "python3 database.py
        mkdir a/d; echo 1 | tee a/log a/d/log a/d/idle a/late; run a b
        exec 3>>a/log 4>>a/d/log; echo 2 | tee b/log b/late; rm -r b/d; run b
        fails a '/log: a program' '/d/log: a program'; is log ls a/d
        echo 3 >&3; echo 4 >&4; exec 3>&- 4>&-
        # As a program does that the run could not see.
        echo 5 | tee -a a/.roost/trash/*/late
        run a b; is '2 1 3 1 4 2 1 5' cat b/log* b/d/log b/late*",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn links_follow_renames_swaps_and_saves() {
    let rig = rig().await;
    let (home, ann) = Home::new("links", &rig).await;
    home.does("cd a; mkdir d e; for it in d/x e/x f g n; do printf $it >$it; done; cd ..; run a b")
        .await;
    let mut links = Vec::new();
    for (path, below) in [("/d", "/x"), ("/e", "/x"), ("/f", "/"), ("/n", "/")] {
        let share = text(&ann.does("POST /v2/drive/links", json!({ "path": path })).await["share"]);
        links.push(format!("GET /v2/drive/content?share={share}&path={below}"));
    }
    let shown = async || {
        let mut texts = Vec::new();
        for link in &links {
            let answer = ann.send(link, NONE).await;
            texts.push(if answer.status == 404 { "-" } else { answer.text() }.to_owned());
        }
        texts.join(" ")
    };
    let steps = [
        ("mv d t; mv e d; mv t e; mv f t; mv g f; mv t g; mv n n~; printf N >n", "d/x e/x f n"),
        ("mv e may; sed -i s/x/y/ may/x; mkdir e; printf other >e/x", "d/y e/x f n"),
        ("rm -r d g; mkdir d; printf other | tee d/x h", "d/y - - n"),
    ];
    for (edits, expected) in steps {
        home.does(&format!("(cd a; {edits}); run a b; diff -rx .roost a b")).await;
        assert_eq!(shown().await, expected, "{edits}");
    }
    confirm(&ann, "/n", "N").await;
    home.does("is 'd e f h may n n~' ls b; printf watched >a/n; rm a/.roost/status.json").await;

    let mut watch = Command::new(program("roost"));
    watch.current_dir(&home.0.0).args(["sync", "a", "--watch", "--to", &rig.url()]);
    let _watching = watch.kill_on_drop(true).spawn().unwrap();
    until("it watches", async || shown().await.ends_with("watched")).await;
    until("its run ends", async || home.0.0.join("a/.roost/status.json").exists()).await;
    home.does("mv a/n a/m; sed -i s/watched/saved/ a/m").await;
    confirm(&ann, "/m", "saved").await;
    assert!(shown().await.ends_with("saved"));

    // A run falls between the two steps of a save, with a backup in the folder and with one elsewhere.
    let status = || fs::read_to_string(home.0.0.join("a/.roost/status.json")).unwrap();
    for (backup, text) in [("a/m~", "slowly"), ("backup", "again")] {
        until("no save is awaited", async || !status().contains("middle of a save")).await;
        home.does(&format!("mv a/m {backup}")).await;
        until("a run misses the file", async || status().contains("middle of a save")).await;
        home.does(&format!("printf {text} >a/m; rm {backup}")).await;
        confirm(&ann, "/m", text).await;
        assert!(shown().await.ends_with(text));
    }
    home.does("rm a/m").await;
    until("a deletion ends the link", async || shown().await.ends_with('-')).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_withdrawn_file_stays_out_of_its_shared_folder_when_its_new_name_is_taken() {
    let rig = rig().await;
    let (home, ann) = Home::new("withdrawn", &rig).await;
    home.does("mkdir a/d a/out; echo public >a/d/x; run a").await;
    ann.does("POST /v2/drive/links", json!({ "path": "/d" })).await;
    home.does(
        "mkdir c; run a b c; mv a/d/x a/d/y; echo other >a/out/x; run a
        mv b/d/x b/out/x; echo private >b/out/x; run b; mv c/d/x c/d/z; run c a
        is '' ls a/d; is 'other private' cat a/out/*",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_withdrawn_folder_keeps_a_file_that_others_move_within_the_shared_one() {
    let rig = rig().await;
    let (home, ann) = Home::new("withdrawn-folder", &rig).await;
    home.does("mkdir -p a/d/sub; echo public >a/d/sub/x; run a").await;
    ann.does("POST /v2/drive/links", json!({ "path": "/d" })).await;
    home.does(
        "mkdir c; run a b c; mv a/d/sub/x a/d/y; run a
        mv b/d/sub b/sub; echo private >b/sub/x; run b; mv c/d/sub/x c/d/z; run c a
        is '' ls a/d; is private cat a/sub/x",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_enters_a_shared_one_only_after_its_held_deletions() {
    let rig = rig().await;
    let (home, ann) = Home::new("entering-folder", &rig).await;
    home.does("mkdir -p a/d a/p/s; (cd a; touch 1 2 3; cd p/s; touch 4 5 6 public); run a").await;
    ann.does("POST /v2/drive/links", json!({ "path": "/d" })).await;
    home.does(
        "mv a/p/s/public a/p; rm -r a/p/s a/[123]; mv a/p a/d
        fails a '6 of 7 files'; fails a '6 of 7 files' '/d/p: it waits for'; run b; is '' ls b/d
        run '--allow-deletes a' '--allow-deletes b'; is d ls b; is public ls b/d/p",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_shows_a_write_into_its_file_but_no_other_file() {
    let rig = rig().await;
    let ((home, ann), bob) = (Home::new("replaced", &rig).await, Person::new(&rig, "bob").await);
    let rows = [
        ("echo edit >p", Some("edit")),
        ("sed -i s/$/!/ p", Some("public")),
        ("mv p ..; echo other >p; rm ../p", Some("public")),
        ("mv p q; sed -i s/p/P/ q; echo other >p", Some("public")),
        ("mv p x; mv s p; mv x s; sed -i s/$/!/ p s", Some("public")),
        ("mv s p", None),
        ("sed s/p/P/ p >q; rm p", None),
        ("cd ../../c; sed -i s/$/!/ p", Some("public")),
    ];
    home.does("for it in $(seq 0 7); do mkdir a/$it; echo public >a/$it/p; echo secret >a/$it/s; done; run a").await;
    ann.does("PUT /v2/drive/members", json!({ "path": "/7", "user": bob.id, "role": "editor" }))
        .await;
    bob.finds("/v2/drive/shares", "/items/0/name", json!("7")).await;
    home.write("bob", &bob.token);
    home.does("mkdir c; run 'c --token-file bob --share 7'").await;
    let mut routes = Vec::new();
    for (row, (edits, _)) in rows.iter().enumerate() {
        let link = ann.does("POST /v2/drive/links", json!({ "path": format!("/{row}/p") })).await;
        routes.push(format!("GET /v2/drive/content?share={}&path=/", text(&link["share"])));
        home.does(&format!("cd a/{row}; {edits}")).await;
    }
    home.does(
        "run 'c --token-file bob'; run a 2>&1 | grep '/1/p was replaced'; echo again >>a/2/p
        run a b; diff -rx .roost a b; is 'public! other again public!' cat b/[127]/p",
    )
    .await;
    for (route, (edits, expected)) in routes.iter().zip(rows) {
        let answer = ann.send(route, NONE).await;
        assert_eq!((answer.status != 404).then(|| answer.text().trim()), expected, "{edits}");
    }
    ann.finds("/v2/me/notifications", "/items/0/category", json!("drive_pin")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_scans_and_saves_only_what_has_changed() {
    let rig = rig().await;
    let (home, ann) = Home::new("scoped", &rig).await;
    // A write through a hard link outside of the folder causes no event in it.
    home.does(
        "mkdir a/d; echo 1 | tee a/d/x a/d/quiet; ln a/d/quiet a/d/x .; (cd a/d; touch $(seq 200))
        ln -s d a/link; run a b; rm a/.roost/status.json",
    )
    .await;
    let mut watch = Command::new(program("roost"));
    watch.current_dir(&home.0.0).args(["sync", "a", "--watch", "--to", &rig.url()]);
    let mut watching = watch.kill_on_drop(true).spawn().unwrap();
    let holds = async |line: &str| {
        let script = format!(". ./functions; {line}");
        until(line, async || home.0.shell(&script).await.is_ok()).await;
    };
    holds("test -e a/.roost/status.json").await;
    home.does(
        "ln a/.roost/state.json state; echo 2 | tee quiet x a/d/1; mv a/d/2 a/moved; rm a/d/3",
    )
    .await;
    holds("run b; is 2 cat b/d/1 b/moved; test -e b/moved; test ! -e b/d/2; test ! -e b/d/3").await;
    home.does("echo 3 >b/d/4; run b").await;
    holds("is 3 cat a/d/4").await;
    assert_eq!(read(&ann, "/d/quiet").await, "1\n");
    home.does("test state -ef a/.roost/state.json; grep 'skipped: /link' a/.roost/status.json")
        .await;

    // Without the journal, this edit would be a conflict.
    watching.kill().await.unwrap();
    home.does("echo 4 >b/d/1; run b a b; is '4 2' cat a/d/1 b/d/quiet; is '' find a/d -name '*conflicted*'").await;

    // A change without an event is not overwritten.
    home.does("rm a/.roost/status.json").await;
    let _restarted = watch.spawn().unwrap();
    holds("test -e a/.roost/status.json").await;
    home.does("echo 5 >x; echo 6 >b/d/x; run b").await;
    holds("is '6 5' cat a/d/x*").await;

    // Events name neither the other hard link of a file, nor the origin of a move that has waited.
    for edit in ["echo 7 >a/h1; ln a/h1 a/h2", "echo 88 >a/h1"] {
        home.does(edit).await;
        holds("run b; cmp a/h1 b/h2").await;
    }
    let open = fs::File::options().append(true).open(home.0.0.join("a/d/4")).unwrap();
    home.does("mv b/d/4 b/theirs; run b").await;
    holds("grep '/d/4: a program' a/.roost/status.json").await;
    home.does("mv a/d/4 a/ours").await;
    holds("grep '/ours: a program' a/.roost/status.json").await;
    drop(open);
    holds("test -e a/theirs; test ! -e a/ours").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_settled_folder_keeps_its_notes_and_shows_an_edit_that_keeps_size_and_time() {
    let rig = rig().await;
    let (home, _) = Home::new("settled", &rig).await;
    home.does(
        r#"mkdir -p a/d/e; echo 1 >a/d/e/x; touch -d @9 a/d/e/x; ln -s d a/link; run a
        grep -qF '"settled":{' a/.roost/state.json; run a | grep 'skipped: /link'
        echo 2 >a/d/e/x; touch -d @9 a/d/e/x; run a b; is 2 cat b/d/e/x"#,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_file_stays_out_of_what_has_taken_its_name() {
    let rig = rig().await;
    let (home, ann) = Home::new("restore", &rig).await;
    home.does(
        "mkdir -p a/d a/e/s; echo old | tee a/d/x a/e/s/x a/e/s/y a/f; run a b; rm -r b/d b/e/s b/f; run b a
        mkdir a/d; echo new >a/f; run a",
    ).await;
    for path in ["/d", "/e", "/f"] {
        ann.does("POST /v2/drive/links", json!({ "path": path })).await;
    }
    home.does(
        "run a; rm a/f; run 'a --restore e/s/x' 'a --restore /' a b
        rmdir b/d; test ! -e b/f; is 'old old old old' cat b/d?*/x b/e/s/* b/f?*",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn modes_and_times_travel_and_a_private_file_stays_so() {
    let rig = rig().await;
    let (home, _) = Home::new("modes", &rig).await;
    home.does(
        "mkdir -m 700 a/d; echo 1 | tee a/d/x a/diary a/script; chmod 600 a/diary; chmod 755 a/script
        run a b; is '700 600 755' stat -c %a b/*
        chmod 750 b/d; chmod 700 b/script; touch -d @9 b/d/x; echo 2 | tee a/script a/diary; echo 3 >b/diary
        run b a b; is '750 600 600 700 750 600 600 700' stat -c %a a/* b/*; is 9 stat -c %Y a/d/x
        mkdir -m 700 c; run '--path /c c' a; is 700 stat -c %a a/c",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_only_folder_arrives_so_and_takes_changes() {
    let rig = rig().await;
    let (home, _) = Home::new("read-only", &rig).await;
    // In a user namespace, modes bind root too.
    if let Err(why) = home.0.shell("unshare -U true").await {
        return skip(&format!("there are no user namespaces: {why}"));
    }
    home.write(
        "script",
        ". ./functions; trap 'chmod -R u+w a b' EXIT
        mkdir -p a/d/e a/d/f; echo 1 | tee a/d/x a/d/e/y a/d/f/z; chmod -R a-w a/d; run a b
        chmod -R u+w a/d; echo 2 >a/d/x; mv a/d/e a; rm -r a/d/f; chmod -R a-w a/*; run a b
        diff -rx .roost a b; run 'b --restore d'; is '555 555 444' stat -c %a b/d b/e b/d/f/z",
    );
    home.does("unshare -U sh script").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_left_out_concerns_no_other_file() {
    let rig = rig().await;
    let (home, _) = Home::new("holds", &rig).await;
    home.does(
        r#"mkdir a/p a/links; git init -q a/p; git init -q --bare a/bare; echo /p/secret >a/.roostignore
        echo 1 | tee a/p/secret a/p/._x a/p/x a/links/one; ln a/links/one a/links/two
        run a | grep 'skipped: /p/.git: a git repository'; run b; mv b/p b/q; rm -r b/links
        run b a a b; is q ls b; is x ls -A b/q
        : >a/.roostignore; run '--accept-patterns a' '--accept-patterns b'; is 'secret x' ls -A b/q

        mkdir a/twins; touch a/twins/n a/twins/N "a/$(printf 'Icon\r')"; rm a/q/x
        timeout 60 sh -c 'while echo line; do sleep 0.005; done' >a/log & log=$!
        fails a Icon 'differ only in case'; kill $log; wait
        run b; is secret ls b/q; rm -r a/twins a/log; echo 'Icon?' >a/.roostignore

        mkdir a/many; (cd a/many; touch $(seq 6)); run a; rm -r a/many; (cd a/q; touch $(seq 20))
        fails a '/many: 6 of 8 files'; rm a/q/secret; fails a '/many: 6 of'
        run b; ls b/many/6 b/q/20; [ ! -e b/q/secret ]; run '--allow-deletes a' b; is q ls b

        for it in a/q/*; do echo $it >$it; done; run a b; cp -r a/q a/r; rm -r a/q; run a b; is r ls b"#,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_patterns_of_a_command_hold_for_later_ones() {
    let rig = rig().await;
    let (home, _) = Home::new("patterns", &rig).await;
    home.does(
        "cp token a; touch a/secret a/x; run 'a --ignore secret --token-file a/token'
        fails 'a --ignore [' unclosed; rm a/.roost/state.json; run a '--accept-patterns a' b; is x ls b
        mv a/secret .; run 'a --ignore !secret'; mv secret a; run a b; is x ls b
        echo >a/.roost/ignored.json; fails a state_damaged
        rm a/token a/.roost/ignored.json; run a b; is 'secret x' ls b",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_patterns_of_a_command_outrank_those_of_another_device() {
    let rig = rig().await;
    let (home, _) = Home::new("rank", &rig).await;
    home.does(
        r#"set -f; own='a --ignore *.key --ignore /d/secret --ignore !keep.log'; mkdir b/d
        printf '!*.key\n!secret\n*.log\n' | tee b/.roostignore >b/d/.roostignore; run b a
        touch a/x.key a/d/x.key a/d/secret a/d/keep.log a/d/x.log
        both() { run "$own" 'b --ignore !*.log'; }
        both; is d ls b; is keep.log ls b/d
        mv b/d b/e; run b; both; ls a/e/secret; is keep.log ls b/e"#,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_user_of_a_device_releases_what_it_ignores() {
    let rig = rig().await;
    let (home, _) = Home::new("retained", &rig).await;
    // Row 0 is a checkout on the device itself, row 6 has its patterns behind a link, and those of row 7 were malformed.
    home.does(
        r"for it in $(seq 0 8); do mkdir -p a/$it/d; echo '*.env' >a/$it/.roostignore; touch a/$it/d/old.env a/$it/d/x; done
        mv a/6/.roostignore a/6/rules; ln -s rules a/6/.roostignore; git init -q a/4/d; git init -q --bare a/4/d/bare; run a b
        : >a/0/.roostignore; : >b/1/.roostignore; rm b/2/.roostignore; mv b/3/.roostignore b/3/old
        printf '!*.env\n!.git\n!bare' >b/4/d/.roostignore; mv b/5/d b/moved; : >b/6/rules; mv b/8/.roostignore b/8/d/
        echo [ >b/7/.roostignore; fails b refused; fails a refused; : >b/7/.roostignore; run b a
        rm a/.roost/state.json; mv a/1 one; cp -r one a/1
        for it in a/*/d a/moved; do touch $it/new.env $it/new.env~ $it/.new.env.swp; done
        run a | grep 'skipped: /1/d/new.env: the pattern .* --accept-patterns'; run 'b --ignore !*'
        is '' find b -name '*.env*' -o -name .git -o -name bare
        run '--accept-patterns a' 'b --ignore !*'; ls b/[0-467]/d/new.env b/moved/old.env; is x ls b/8/d",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_letter_case_of_a_folder_releases_nothing() {
    let rig = rig().await;
    let (home, _) = Home::new("respelled", &rig).await;
    home.does(
        "echo /P/key >a/.roostignore; mkdir a/P; touch a/P/key a/P/x; run a b
        mv b/P b/p; run b a a b; is 'key x' ls a/p; is x ls b/p",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_keeps_a_removed_pattern_until_that_is_accepted() {
    let rig = rig().await;
    let (home, _) = Home::new("accepted", &rig).await;
    home.does("echo key >a/.roostignore; run a; rm a/.roost/status.json").await;
    let mut watch = Command::new(program("roost"));
    watch.current_dir(&home.0.0).args(["sync", "a", "--watch", "--to", &rig.url()]);
    let _watching = watch.kill_on_drop(true).spawn().unwrap();
    let holds = async |line: &str| {
        let script = format!(". ./functions; {line}");
        until(line, async || home.0.shell(&script).await.is_ok()).await;
    };
    holds("test -e a/.roost/status.json").await;
    home.does("fails '--accept-patterns a' 'in use'; rm a/.roostignore; touch a/key a/new").await;
    holds("grep '/key: the pattern key' a/.roost/status.json").await;
    home.does("run b; test ! -e b/key; run '--accept-patterns a'").await;
    holds("run b; is 'key new' ls b").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_ignored_for_a_while_goes_on_from_its_last_agreement() {
    let rig = rig().await;
    let (home, _) = Home::new("resumed", &rig).await;
    home.does(
        "set -f; echo 1 | tee a/keep.log a/gone.log; run a 'a --ignore *.log'
        echo 2 >a/keep.log; rm a/gone.log a/.roost/ignored.json; run a b; is 'gone.log keep.log' ls b; is 2 cat b/keep.log",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_names_ignored_conflicts_and_both_twins() {
    let rig = rig().await;
    let (home, _) = Home::new("named", &rig).await;
    home.does(
        r#"echo '*conflicted*' >a/.roostignore; echo 1 >a/x; echo 2 >b/x; run b; touch a/n a/N
        fails a 'conflict: /x (' 'failed: /n:' 'failed: /N:' '2 files or folders'
        "$ROOST" sync a --status | grep -F 'conflict: /x ('"#,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn full_batches_arrive_but_for_a_refused_file() {
    let rig = rig().await;
    let (home, ann) = Home::new("batch", &rig).await;
    home.does(
        r#"echo 1 >a/z; run a; for it in $(seq 950) z; do echo $it >a/$it; done
        curl -sSf -X LOCK -H "Authorization: Bearer $(cat token)" $URL/dav/z \
            -d '<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>'
        fails a /z '950 uploaded'; run b; diff -rx .roost -x z a b; is '1 z' cat b/z a/z"#,
    )
    .await;
    let page = ann.does("GET /v2/drive/entries?limit=101", NONE).await;
    let (first, others) = page["items"].as_array().unwrap().split_first().unwrap();
    let content = &first["file"]["content"];
    let edit = |it: &Value| json!({ "path": it["path"], "base": it["file"]["revision"], "content": content });
    let files: Vec<_> = others.iter().map(edit).collect();
    ann.does("POST /v2/drive/commits", json!({ "files": files })).await;
    assert_eq!(read(&ann, &text(&others[99]["path"])).await, "1\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn members_synchronize_a_shared_folder_by_their_role() {
    let rig = rig().await;
    let ((home, ann), bob) = (Home::new("members", &rig).await, Person::new(&rig, "bob").await);
    home.write("bob", &bob.token);
    home.write("a/large", &noise(1, 5 << 20));
    home.does("touch a/empty; echo 1 >a/both; run '--path /team a'").await;
    let member = |role| json!({ "path": "/team", "user": bob.id, "role": role });
    ann.does("PUT /v2/drive/members", member("editor")).await;
    bob.finds("/v2/drive/shares", "/items/0/name", json!("team")).await;
    home.does(
        "b='b --token-file bob --share team'; run \"$b\"
        mkdir -p b/d/e; mv b/large b/d/e; echo more >>b/d/e/large; rm b/empty; touch b/d/new; chmod 700 b/d/new
        echo 2 >a/both; echo 3 >b/both; run a \"$b\" a
        diff -rx .roost a b; is '2 3' cat a/both*; is 700 stat -c %a a/d/new; is a/d/e/large ls a/d*/e*/*",
    )
    .await;
    ann.does("PUT /v2/drive/members", member("viewer")).await;
    home.does("echo 4 | tee b/both a/news; run a; fails 'b --token-file bob' drive_role; is '4 4' cat b/both b/news").await;
    assert_eq!(read(&ann, "/team/both").await, "2\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_of_version_0_3_is_used_and_a_damaged_one_is_not() {
    fn keep(value: &mut Value, fields: &str) {
        value
            .as_object_mut()
            .expect("a record")
            .retain(|name, _| fields.split(' ').any(|it| it == name));
    }
    let rig = rig().await;
    let (home, _) = Home::new("state", &rig).await;
    home.does("echo 1 | tee a/edited a/gone; run '--path /p a' '--path /p b'").await;
    let text = fs::read_to_string(home.0.0.join("a/.roost/state.json")).unwrap();
    let mut state: Value = serde_json::from_str(text.lines().next().unwrap()).unwrap();
    keep(&mut state, "owner root root_entry home cursor remote base hashed");
    keep(&mut state["base"], "items sent");
    for key in ["\0edited", "\0gone"] {
        keep(&mut state["remote"][key], "path content id revision size modified_at");
        keep(&mut state["base"]["items"][key], "name content ids");
    }
    state["epoch"] = json!(0);
    home.write("a/.roost/state.json", &state.to_string());
    home.does(
        "rm a/gone; echo 2 >b/edited; run b a b; is '2 2' cat a/* b/*
        sed -i s/edited/audits/ a/.roost/state.json; fails a state_damaged
        truncate -s 99 a/.roost/state.json; fails a state_damaged
        rm a/.roost/state.json; run a; is edited ls a",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_or_missing_disk_loses_nothing() {
    let rig = rig().await;
    let (home, _) = Home::new("disk", &rig).await;
    if let Err(why) = home.0.shell("unshare -Urm mount -t tmpfs tmpfs a").await {
        return skip(&format!("no file system can be mounted: {why}"));
    }
    home.write("large", &noise(1, 2 << 20));
    home.write(
        "script",
        ". ./functions; mount -t tmpfs -o size=1m tmpfs a; echo 1 >a/x; run a b
        cp large a/fill || true; for it in 0 1; do echo $it >a/x; run a; done; rm a/fill; run a; is x ls a
        run b; cp large b/x; echo 2 >b/y; run b; fails a 'No space'; is '1 2' cat a/x a/y
        echo 3 >a/z; rm -f a/.roost/reserve; cp large a/.roost/filler || true; fails a 'No space'; echo 33 >a/z
        mount -o remount,size=8m a; run a b; is 33 cat b/z*; diff -rx .roost a b
        mkdir a/disk; mount -t tmpfs tmpfs a/disk; echo 4 >a/disk/x; chmod 700 a/disk/x; run a b
        echo 5 >b/disk/x; run b; fails a /disk/x; is 4 cat a/disk/x; rm b/disk/x; run b a; is '' ls -A a/disk
        run 'a --restore disk' a; is 700 stat -c %a a/disk/x
        umount a/disk; fails a 'not mounted'
        umount a; run a b; is '2 33 4' cat b/y b/z b/disk/x",
    );
    home.does("unshare -Urm sh script").await;
}
