//! The secret is replaced on one node after the other, as the manual says.

use std::fs;

use boot::secret::{ClusterSecret, OperatorToken};
use testkit::wait_until;

use super::traffic::{NODES, Traffic};
use crate::machines::Machines;

const OLD: &str = "a secret that is long enough";
const NEW: &str = "another secret\nof two lines";

/// Requests between two restarts.
const REQUESTS: usize = 9;

/// Obtains the credentials that depend on the old secret.
const BEFORE: [&str; 8] = [
    r#"- POST /v2/accounts {"handle":"own","password":"correct horse battery"} | ann=/token | user=/user"#,
    "ann POST /files/upload?name=a.jpg @{picture} | Content-Type: image/jpeg | file=/file",
    r#"ann GET /v2/me/files/{file} | has "ready""#,
    "ann GET /v2/users/{user}/files/{file}/address?width=48 | signed=/address",
    r#"ann POST /v2/drive/folders {"path":"/shared"}"#,
    r#"ann POST /v2/drive/links {"path":"/shared"} | share=/share"#,
    "- GET /v2/notifications/web-push-key | push=/key",
    "old GET /v2/operator/queues",
];

/// Requests that stop working when the old secret is removed.
const ENDING: [&str; 2] = ["old GET /v2/operator/queues", "ann GET {signed}"];

/// Requests that work from the first step on.
const LASTING: [&str; 4] = [
    "new GET /v2/operator/queues",
    "ann GET /v2/me",
    "- GET /v2/drive/entries?share={share}",
    "- GET /v2/notifications/web-push-key | has {push}",
];

#[test]
fn the_secret_is_replaced_without_a_failed_request() {
    let mut machines = Machines::without_nodes("secret");
    let folder = machines.folder.clone();
    let write = |name: &str, secret: &str| fs::write(folder.join(name), secret).unwrap();
    write("secret", OLD);
    machines.start("abc");
    let traffic = Traffic::new(&machines, 1);
    let mut user = traffic.user();
    for (name, secret) in [("old", OLD), ("new", NEW)] {
        let token = OperatorToken::of(&ClusterSecret::of(secret.as_bytes()));
        user.variables.insert(name.to_owned(), token.text().to_owned());
    }
    for line in BEFORE {
        user.run(line).unwrap();
    }

    write("second", NEW);
    machines.settings = vec![("ROOST_SECOND_SECRET_FILE", "second")];
    machines.spawn('d');
    wait_until("d asks what becomes of Web Push", || {
        machines.log('d').contains("web_push_secret_file: needed with second_secret_file")
    });
    machines.kill('d');

    write("push", OLD);
    for (first, second) in [(OLD, Some(NEW)), (NEW, Some(OLD)), (NEW, None)] {
        write("secret", first);
        machines.settings = vec![("ROOST_NOTIFICATIONS", "{web_push_secret_file = 'push'}")];
        if let Some(second) = second {
            write("second", second);
            machines.settings.push(("ROOST_SECOND_SECRET_FILE", "second"));
        }
        for node in 0..NODES.len() {
            traffic.restart(&mut machines, node);
            traffic.goes_on(REQUESTS);
        }
        for line in LASTING {
            user.run(line).unwrap();
        }
        for line in ENDING {
            let answer = user.run(line);
            assert_eq!(answer.is_ok(), second.is_some(), "{line}: {answer:?}");
            assert!(answer.err().is_none_or(|it| it.contains("error: 40")), "{line}");
        }
    }
    traffic.check();

    write("secret", OLD);
    machines.spawn('e');
    wait_until("e is refused", || machines.log('e').contains("another secret"));
}

#[test]
fn nothing_is_resealed_under_a_key_that_another_node_lacks() {
    let mut machines = Machines::without_nodes("unshared-key");
    machines.peers = "ab";
    for (node, file) in [('a', "of-a"), ('b', "of-b")] {
        fs::write(machines.folder.join(file), format!("the sealing secret {file}")).unwrap();
        machines.settings = vec![("ROOST_SEALING_SECRET_FILES", file)];
        machines.spawn(node);
    }
    wait_until("a leader names the cause", || {
        "ab".chars().any(|it| machines.log(it).contains("sealing_key_unshared"))
    });
    assert_eq!(machines.json("credentials status")["pending_shards"], serde_json::json!([0, 1]));
}
