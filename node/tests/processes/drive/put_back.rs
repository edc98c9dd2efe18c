//! `roost sync` on a node that is restored from a copy: the newest texts keep their names, whichever device comes first.

use std::fs;
use std::process::Command;

use serde_json::json;
use testkit::http::ask;
use testkit::{folder, program};

use crate::cluster::Cluster;

#[tokio::test]
async fn newer_texts_keep_their_names_and_equal_conflicted_copies_are_one() {
    let (mut cluster, home) = (Cluster::new("drive-put-back", 1), folder("drive-put-back-home"));
    let node = cluster.url("n1").trim_start_matches("http://").parse().unwrap();
    let account = json!({ "handle": "ann", "password": "correct horse" }).to_string();
    let token = ask("POST /v2/accounts").json(account).send(node).await.field("token");
    fs::write(home.join("token"), token).unwrap();
    let steps = [
        (None, "mkdir a b c late; echo 1 | tee a/thesis a/both a/idle a/old; run a b c"),
        (
            Some("cp -a n1 copy"),
            "echo 2 | tee a/thesis a/both a/letter late/x; mv a/old a/new; run a b
            echo 3 | tee a/thesis a/letter; run a '--path /late late'",
        ),
        (
            Some("rm -r n1 && mv copy n1"),
            r#"echo 4 | tee c/both c/idle; run c late b a b c; grep -r --exclude-dir=.roost . c
            diff -rx .roost a b; diff -rx .roost a c; cd c
            [ "$(cat thesis letter idle new late/x both both?* | xargs)" = '3 3 4 1 2 4 2' ]
            [ $(ls | wc -l) = 7 ]"#,
        ),
    ];
    for (operation, line) in steps {
        if let Some(operation) = operation {
            cluster.restart(|data| {
                let status = Command::new("sh").args(["-c", operation]).current_dir(data).status();
                assert!(status.unwrap().success());
            });
        }
        let url = cluster.url("n1");
        let script = format!("run() {{ for it; do \"$0\" sync $it --to {url}; done; }}; {line}");
        let mut shell = Command::new("sh");
        let output = shell
            .args(["-exc", &script])
            .arg(program("roost"))
            .current_dir(&home)
            .output()
            .unwrap();
        let said = [output.stdout, output.stderr].concat();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&said));
    }
}
