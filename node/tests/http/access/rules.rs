//! Every route names its access rule here, and those that expose another user's data refuse a stranger.
//!
//! Covers: `chat`, `follows`, `polls`, `posts`, `reactions`.

use rig::{ask, rig};
use serde_json::{Value, json};

use crate::chat::person::{NONE, three};

/// The callers that a route admits.
#[derive(Clone, Copy, Debug)]
enum Rule {
    /// Everyone, or every account: it shows nothing private, or the request carries its own secret.
    Open,
    /// The caller, from entities that have the caller's key. Any content of others that they refer to passes the rule
    /// of its kind.
    Own,
    /// Operators or moderators, as the modules `operator` and `moderation` test.
    Staff,
    /// The audience of the file, as the module `files` tests.
    File,
    /// The readers of the post or poll, or the members of the conversation. Tested here.
    Readers,
    /// All but those on the other side of a block. Tested here.
    Unblocked,
}

/// The first row that fits a path counts. `*` matches any rest.
const RULES: &[(Rule, &[&str])] = &[
    (Rule::Open, &["/v2/openapi.json"]),
    (Rule::Open, &["/", "/console", "/docs", "/livez", "/openapi.json", "/readyz", "/v2/site"]),
    (Rule::Open, &["/v2/accounts", "/v2/password-resets", "/v2/reset-links*", "/v2/sessions"]),
    (Rule::Open, &["/session", "/u/*", "/oidc/*", "/v2/identity-sessions", "/v2/login-providers"]),
    // Flags that are not public need a key, as the tests of the gateway show.
    (Rule::Open, &["/ofrep/*", "/v2/previews*"]),
    // They take events, and need a key of the warehouse.
    (Rule::Open, &["/batch", "/capture", "/e", "/i/*", "/v1/batch"]),
    (Rule::Open, &["/v1/alias", "/v1/group", "/v1/identify", "/v1/page", "/v1/screen"]),
    (Rule::Open, &["/v1/track", "/v1/a", "/v1/b", "/v1/g", "/v1/i", "/v1/p", "/v1/s", "/v1/t"]),
    // The configuration of their clients is the same for all.
    (Rule::Open, &["/array/{key}/config", "/flags", "/v2/projects/{key}/settings"]),
    // Each command of a connection passes the rule of its route or channel.
    (Rule::Open, &["/connection/*", "/emulation"]),
    (Rule::Own, &["/files/tus*"]),
    (Rule::Staff, &["/api", "/api/{method}"]),
    (Rule::File, &["/video/*"]),
    // The routes of the test rig.
    (Rule::Open, &["/v2/test/*"]),
    (Rule::Open, &["/l/{code}", "/v2/ids*", "/v2/links/{code}/qr", "/v2/notifications/*"]),
    (Rule::Open, &["/v2/channels", "/v2/handles/{handle}", "/v2/users", "/v2/users/{user}"]),
    (Rule::Own, &["/files/upload", "/v2/conversations", "/v2/me", "/v2/me/*", "/v2/polls"]),
    (Rule::Own, &["/v2/presence", "/v2/reports", "/v2/users/{user}/relationship"]),
    (Rule::Own, &["/v2/public/posts", "/v2/tags/{tag}/posts", "/v2/trends/*"]),
    // Each hit passes the rule of its kind, as the module `search` tests.
    (Rule::Own, &["/v2/search", "/v2/suggestions"]),
    // A request with `share` passes the rule of the drive, as the module `drive` tests.
    (Rule::Own, &["/files/download", "/files/list_revisions", "/v2/drive/*"]),
    (Rule::Staff, &["/metrics", "/v2/moderation/*", "/v2/operator/*"]),
    (Rule::Staff, &["/v1/logs", "/v1/metrics", "/v1/traces"]),
    (Rule::Staff, &["/v2/stores*"]),
    (Rule::File, &["/media/*", "/v2/users/{user}/files/*", "/v2/videos/*"]),
    (Rule::Readers, &["/v2/conversations/*", "/v2/polls/*", "/v2/users/{user}/posts/*"]),
    // The list passes the rule of posts, as the module `things` tests.
    (Rule::Own, &["/v2/posts"]),
    (Rule::Readers, &["/v2/posts/*"]),
    (Rule::Unblocked, &["/v2/users/{user}/*"]),
];

/// Routes that undo an action of the caller, which stays possible without access.
const UNDOING: [&str; 1] = ["RemovePostReaction"];

fn rule(path: &str) -> Option<Rule> {
    let fits =
        |it: &&str| it.strip_suffix('*').map_or(*it == path, |start| path.starts_with(start));
    RULES.iter().find(|(_, paths)| paths.iter().any(fits)).map(|(rule, _)| *rule)
}

/// A request line and a body for an operation, with a value for each field that it needs.
fn request(method: &str, path: &str, operation: &Value, values: &Value) -> (String, Value) {
    let value =
        |name: &str| values.get(name).unwrap_or_else(|| panic!("{path} needs a value for {name}"));
    let mut line = format!("{} {path}", method.to_uppercase());
    for parameter in operation["parameters"].as_array().into_iter().flatten() {
        let Some(name) = parameter["name"].as_str().filter(|_| parameter["required"] == true)
        else {
            continue;
        };
        let text = value(name).as_str().map_or_else(|| value(name).to_string(), str::to_owned);
        line = if parameter["in"] == "path" {
            line.replace(&format!("{{{name}}}"), &text)
        } else {
            text.bytes().fold(format!("{line}?{name}="), |line, it| format!("{line}%{it:02X}"))
        };
    }
    let required =
        operation["requestBody"]["content"]["application/json"]["schema"]["required"].as_array();
    let field = |name: &Value| name.as_str().map(|it| (it.to_owned(), value(it).clone()));
    (line, required.map_or(NONE, |it| it.iter().filter_map(field).collect()))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_has_a_rule_and_keeps_it() {
    let rig = rig().await;
    let [ann, stranger, blocked] = three(&rig).await;
    let open = json!({ "question": "Tea?", "choices": ["yes", "no"], "lasting_seconds": 600 });
    let poll = ann.does("POST /v2/polls", open).await["poll"].take();
    let post =
        json!({ "body": "Hush", "visibility": "followers", "attachments": [{ "poll": poll }] });
    let post = ann.does("POST /v2/posts", post).await["post"].take();
    let group = ann.gathers("group", &[]).await;
    let seq = ann.says(&group, "Hush").await;
    ann.does(&format!("PUT /v2/me/blocks/{}", blocked.id), NONE).await;
    blocked.is_refused_soon(&format!("GET /v2/users/{}/counts", ann.id), "user_blocked").await;
    let id = poll.as_str().expect("an id");
    stranger.is_refused_soon(&format!("GET /v2/polls/{id}"), "poll_unknown").await;
    let values = json!({
        "body": "Hello", "choice": 0, "client_id": "1", "comment": post, "conversation": group.rsplit('/').next(),
        "emoji": "👍", "is_listed": true, "is_muted": true, "poll": poll, "post": post, "reaction": "like",
        "role": "admin", "seq": seq, "user": ann.id,
    });

    let (document, mut tried) = (rig.send(ask("GET /openapi.json")).await.json(), 0);
    for (path, operations) in document["paths"].as_object().expect("paths") {
        let caller = match rule(path).unwrap_or_else(|| panic!("{path} names no access rule")) {
            Rule::Open | Rule::Own | Rule::Staff | Rule::File => continue,
            Rule::Readers => &stranger,
            Rule::Unblocked => &blocked,
        };
        let operations = operations.as_object().expect("operations by method").iter();
        for (method, operation) in
            operations.filter(|(_, it)| UNDOING.iter().all(|name| it["operationId"] != *name))
        {
            let (line, body) = request(method, path, operation, &values);
            let answer = caller.send(&line, body).await;
            assert!(
                [403, 404].contains(&answer.status) && answer.code() != "not_found",
                "{line}: {answer:?}"
            );
            tried += 1;
        }
    }
    assert!(tried >= 35, "{tried}");
}
