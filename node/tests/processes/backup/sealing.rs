//! Sealed credentials go through an upgrade, a restore without their secret, and a replacement of the secret.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use actors::accounts::second_factor::{TotpKey, step};
use boot::assembly::DataDirIdentity;
use boot::world;
use data_encoding::BASE32_NOPAD;
use entity::{Id, Key, Release};
use serde_json::{Value, json};
use testkit::{matching, wait_until};

use crate::machines::{Machines, curl, host, url};

const PASSWORD: &str = "correct horse battery";
const FUNCTION_SECRET: &str = "Zq8vK2mXw7LpR4tYb9NcE3hUj6DsA1fG";
const HEADER: &str = "Hn5uW0oJx3QeT8iMk2VbC7yPz4RgL9aS";
const SOURCE: &str =
    "export default { fetch: (it, env) => new Response(env.KEY + it.headers.get('x-key')) }";

/// The credentials that the cluster has issued.
struct Issued {
    access_key: Value,
    factor: TotpKey,
    recovery_code: Value,
    share: String,
}

#[test]
fn credentials_are_locked_without_their_secret_and_mended_with_it() {
    let mut machines = of_previous_release();
    let issued = Issued::by(&machines);
    wait_until("the upgrade is finalized", || machines.roost("finalize"));
    let key = machines.json("keys create auditor --scope audit")["secret"].take();
    assert_eq!(locked(&machines), [""; 0]);
    issued.check_all_work(&machines);
    assert_eq!(issued.found_in(&back_up(&machines, "sealed")), [false; 5]);

    machines.stop('a');
    let folder = machines.folder.clone();
    fs::remove_dir_all(folder.join("a")).unwrap();
    fs::rename(folder.join("secret"), folder.join("old")).unwrap();
    fs::write(folder.join("secret"), "the secret of the restored cluster").unwrap();
    machines.settings.push(("ROOST_CLUSTER", "restored"));
    machines.flags = vec!["--restore".to_owned(), folder.join("sealed").display().to_string()];
    machines.start("a");
    let link = "drive link, its proof of the password";
    let all = ["access key", "address secret", link, "header x-key", "second factor", "secret KEY"];
    assert_eq!(locked(&machines), all);
    assert!(machines.roost("credentials status").unwrap().contains("(@ann)"));
    wait_until("the log lists them", || all.iter().all(|it| machines.log('a').contains(it)));
    issued.check_none_works(&machines);
    // Keys of the keyring and the audit log need no secret.
    let search = url('a') + "/v2/operator/audit-log?operation=CreateKey";
    let log = json_of(&["--oauth2-bearer", text(&key), &search]);
    assert_eq!(log["items"][0]["result"], "ok", "{log}");

    machines.flags.clear();
    // The old secret unlocks them. Then a key of its own takes over, whose secret is dropped without a wait.
    fs::write(folder.join("own"), "a secret for nothing but sealing").unwrap();
    for (files, waits) in [("own,old", true), ("secret,own", false), ("", true)] {
        machines.stop('a');
        machines.settings.push(("ROOST_SEALING_SECRET_FILES", files));
        machines.start("a");
        assert!(!waits || locked(&machines).is_empty(), "{files}");
    }
    issued.check_all_work(&machines);
    let code = json!(issued.factor.code(step(world::now()) + 1));
    assert!(log_in(&code)["token"].is_string());
    machines.stop('a');
    assert!(private_files(&folder.join("a")).contains(&folder.join("a/sealing-keys")));
}

impl Issued {
    fn by(machines: &Machines) -> Self {
        let must = |token: &str, line: &str, body: Value| {
            let answer = send(token, line, &body);
            assert!(answer["code"].is_null(), "{line}: {answer}");
            answer
        };
        let (ann, operator) = (&machines.token, &machines.operator_token());
        must(operator, "POST operator/functions/pay/versions", json!({ "source": SOURCE }));
        must(
            operator,
            "PUT operator/functions/pay/secrets/KEY",
            json!({ "value": FUNCTION_SECRET }),
        );
        let headers = json!([{ "name": "x-key", "value": HEADER }]);
        let routes =
            json!([{ "host": "pay.test", "request_headers": headers }, { "host": "bare.test" }]);
        let upstream = json!({ "routes": routes, "servers": [{ "url": "function://pay" }] });
        must(operator, "PUT operator/upstreams/pay", upstream);
        let mail = json!({ "address": { "mail": { "address": "ann@example.org" } } });
        must(ann, "POST me/notifications/targets", mail);
        must(ann, "POST drive/folders", json!({ "path": "/shared" }));
        let link = must(ann, "POST drive/links", json!({ "path": "/shared" }));
        let factor = must(ann, "POST me/second-factor", json!({ "password": PASSWORD }));
        let factor = BASE32_NOPAD.decode(text(&factor["secret"]).as_bytes()).expect("base32");
        let factor = TotpKey(factor.try_into().expect("20 bytes"));
        let code = json!({ "code": factor.code(step(world::now())) });
        let codes = must(ann, "POST me/second-factor/confirmation", code);
        Self {
            access_key: must(ann, "POST me/access-keys", json!({})),
            factor,
            recovery_code: codes["recovery_codes"][0].clone(),
            share: text(&link["share"]).to_owned(),
        }
    }

    /// For each credential, whether the bytes have a piece of it. Compression may cut it.
    fn found_in(&self, bytes: &[u8]) -> [bool; 5] {
        let link: Id = self.share.rsplit('.').next().and_then(|it| it.parse().ok()).expect("an id");
        let (link, key) = (link.to_bytes(), text(&self.access_key["secret_access_key"]));
        [FUNCTION_SECRET.as_bytes(), HEADER.as_bytes(), key.as_bytes(), &self.factor.0, &link]
            .map(|it| it.windows(12).any(|piece| bytes.windows(12).any(|it| it == piece)))
    }

    fn check_all_work(&self, machines: &Machines) {
        expect(&format!("{FUNCTION_SECRET}{HEADER}"), &["-H", "Host: pay.test", &url('a')]);
        self.expect_of_s3("<Buckets>");
        expect("\"items\"", &[&entries(&self.share)]);
        assert_eq!(listed_link(machines), self.share);
    }

    fn check_none_works(&self, machines: &Machines) {
        expect("route is locked", &["-H", "Host: pay.test", &url('a')]);
        expect("function is locked", &["-H", "Host: bare.test", &url('a')]);
        self.expect_of_s3("InvalidAccessKeyId");
        for share in [&self.share, &listed_link(machines)] {
            expect("share_unknown", &[&entries(share)]);
        }
        assert!(log_in(&Value::Null)["token"].is_null());
        let code = json!(self.factor.code(step(world::now()) + 1));
        assert_eq!(log_in(&code)["code"], "second_factor_key_lost");
        assert!(log_in(&self.recovery_code)["token"].is_string());
    }

    fn expect_of_s3(&self, wanted: &str) {
        let user = ["access_key_id", "secret_access_key"].map(|it| text(&self.access_key[it]));
        let (scope, hash) = ("aws:amz:us-east-1:s3", "x-amz-content-sha256: UNSIGNED-PAYLOAD");
        expect(wanted, &["--aws-sigv4", scope, "-u", &user.join(":"), "-H", hash, &url('a')]);
    }
}

/// An upgraded node, alone in a cluster that is not finalized yet. Such a cluster does not encrypt its backups by default.
fn of_previous_release() -> Machines {
    let mut machines = Machines::without_nodes("sealing");
    let data = machines.folder.join("a");
    let mut stamp = DataDirIdentity::check(&data, "roost", "a", 1).expect("the folder is new");
    let founder = json!({
        "name": "a", "disk": stamp.disk, "zone": "", "weight": 100, "release": Release::OLDEST.0,
        "address": format!("{}:17400", host('a')),
    });
    let founding =
        serde_json::from_value(json!({ "shards": 2, "copies": 3, "founders": [founder] }));
    stamp.settle(&data, 1, founding.expect("a founding")).expect("it is ours");
    machines.peers = "a";
    machines.start("a");
    machines.open_account();
    machines
}

/// The names of the locked credentials, once no shard is pending.
fn locked(machines: &Machines) -> Vec<String> {
    let list = wait_until("all shards are sealed", || {
        matching(machines.json("credentials status"), |it| it["pending_shards"] == json!([]))
    });
    let all = list["items"].as_array().expect("a list").iter();
    let mut names: Vec<_> = all.map(|it| text(&it["name"]).to_owned()).collect();
    names.sort();
    names
}

fn back_up(machines: &Machines, name: &str) -> Vec<u8> {
    let target = machines.folder.join(name);
    machines.json(&format!("backups create {}", target.display()));
    private_files(&target).iter().flat_map(|it| fs::read(it).expect("it is ours")).collect()
}

/// The files below a path. Checks that they and their folders are closed to other users.
fn private_files(path: &Path) -> Vec<PathBuf> {
    let mode = fs::metadata(path).expect("it is there").permissions().mode();
    assert_eq!(mode & 0o077, 0, "{}", path.display());
    let Ok(entries) = fs::read_dir(path) else { return vec![path.to_owned()] };
    entries.flat_map(|it| private_files(&it.expect("it is ours").path())).collect()
}

/// Sends a request under an `Idempotency-Key`, so that its reply is stored.
fn send(token: &str, line: &str, body: &Value) -> Value {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    let (key, to) = (format!("Idempotency-Key: {path}"), format!("{}/v2/{path}", url('a')));
    json_of(&["-X", method, "--oauth2-bearer", token, "-H", &key, "--json", &body.to_string(), &to])
}

fn log_in(code: &Value) -> Value {
    let body = json!({ "handle": "ann", "password": PASSWORD, "code": code }).to_string();
    json_of(&["--json", &body, &(url('a') + "/v2/sessions")])
}

fn listed_link(machines: &Machines) -> String {
    let links = url('a') + "/v2/drive/links?path=/shared";
    text(&json_of(&["--oauth2-bearer", &machines.token, &links])["items"][0]["share"]).to_owned()
}

fn entries(share: &str) -> String {
    format!("{}/v2/drive/entries?share={share}", url('a'))
}

fn json_of(arguments: &[&str]) -> Value {
    let answer = curl(arguments);
    eprintln!("{arguments:?}: {answer:?}");
    serde_json::from_slice(&answer.stdout).unwrap_or_default()
}

fn expect(wanted: &str, arguments: &[&str]) {
    wait_until(&format!("{arguments:?} has {wanted}"), || {
        let answer = String::from_utf8_lossy(&curl(arguments).stdout).into_owned();
        matching(answer, |it| it.contains(wanted))
    });
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a text")
}
