//! `roost call` and `roost inspect` on the kinds of an application: results, scopes, audit entries and credentials.
//!
//! Covers: `client`, `cluster`, `entity`, `operator`, `web-app`.

use std::time::Duration;

use entity::sealing::CredentialVisitor;
use rig::{Rig, TestResponse, ask, quick};
use roost::prelude::*;
use serde_json::{Value, json};
use testkit::{browse, folder, matching, until};

use super::audit::entries;
use super::keys::{Key, outcome, send};

/// Part of every credential that the test stores.
const CANARY: &str = "hunter2";
const NOTE: &str = "<b>tea</b>\u{1b}[2J\u{9b}";
const VISITS: u64 = 120;

#[data(secret)]
#[derive(Default)]
struct Combination(String);

#[data]
#[derive(Default)]
struct Locker {
    rentals: u32,
    note: String,
    combination: Combination,
    api_key: String,
    links: Vec<String>,
}

#[data]
struct Rent {
    note: String,
    combination: Combination,
}

#[data]
struct Force {
    combination: Combination,
}

#[data]
struct Look {}

#[data]
struct Evict {}

refusals! {
    /// Why a locker stays shut.
    ForceError {
        Jammed => 409 "locker_jammed" "The locker is jammed.",
    }
}

tables! {
    1: Visits "visits": u64 => Combination;
}

#[actor("gym.locker", key = String, tables(Visits))]
impl Locker {
    /// Leaves rows, a timer and a dead letter.
    #[command(1)]
    fn rent(&mut self, rent: Rent, cx: &mut Context<'_, Self>) -> u32 {
        let Rent { note, combination } = rent;
        for number in 0..VISITS {
            cx.put::<Visits>(&number, &combination);
        }
        let force = Force { combination: combination.clone() };
        cx.wake_at(cx.now() + Duration::from_hours(1), &force);
        cx.send(&"neighbour".to_owned(), &force);
        let links =
            vec![format!("see https://a.example/b?c={CANARY} now"), format!("eyJa.eyJb.{CANARY}")];
        *self =
            Self { rentals: self.rentals + 1, note, combination, api_key: CANARY.into(), links };
        self.rentals
    }

    #[command(2)]
    fn force(&mut self, force: Force) -> Result<(), ForceError> {
        self.combination = force.combination;
        Err(ForceError::Jammed)
    }

    #[command(3)]
    fn evict(&mut self, _: Evict) {
        self.note.clear();
    }

    #[query(1)]
    fn look(&self, _: Look) -> Locker {
        self.clone()
    }
}

#[data]
#[derive(Default)]
struct Safe {
    deposits: u32,
}

#[data]
struct Deposit(String);

enum Papers {}

impl Table for Papers {
    const NAME: &'static str = "papers";
    const TAG: u8 = 1;
    type Key = String;
    type Row = String;
    const CREDENTIALS: CredentialVisitor<String> = Some(|row, visit| visit("paper", row));
}

#[actor("gym.safe", key = u64, tables(Papers))]
impl Safe {
    #[command(1)]
    fn deposit(&mut self, deposit: Deposit, cx: &mut Context<'_, Self>) -> String {
        self.deposits += 1;
        cx.put::<Papers>(&deposit.0, &deposit.0);
        cx.wake_at(cx.now() + Duration::from_hours(1), &deposit);
        deposit.0
    }
}

/// A node on which the locker `a/1` is rented, with the view of it.
async fn gym(app: roost::App) -> (Rig, Value) {
    let evict = Route::command::<Evict>(Method::Delete, "/v2/lockers/{locker}", Of::Path("locker"));
    let gym = Service::new("gym")
        .entity::<Locker>()
        .entity::<Safe>()
        .route(evict.scope(Permission::of("staff")));
    // An application lacks the services that these settings are for.
    let mut config = quick();
    config.settings.clear();
    let rig = Rig::of(&config, app.service(gym)).await;
    let rent = json!({ "key": "a/1", "command": "Rent", "input": { "note": NOTE, "combination": CANARY } });
    let rent = ask("POST /v2/operator/entities/gym.locker/call")
        .token(&rig.operator)
        .key("once")
        .json(rent.to_string());
    for _ in 0..2 {
        assert_eq!(rig.send(rent.clone()).await.json(), json!({ "reply": 1 }));
    }
    let view = until("the message is a dead letter", async || {
        let view = post(&rig, "gym.locker/inspect", json!({ "key": "a/1" })).await.json();
        matching(view, |it| it["dead_letters"][0].is_object() && it["has_all_dead_letters"] == true)
    })
    .await;
    (rig, view)
}

async fn post(rig: &Rig, path: &str, body: Value) -> TestResponse {
    let answer = send(rig, &rig.operator, &format!("POST entities/{path}"), body).await;
    assert!(!answer.text().contains(CANARY), "{answer:?}");
    answer
}

#[tokio::test]
async fn an_entity_is_shown_without_its_credentials() {
    let (rig, view) = gym(roost::App::new("gym").with(roost::accounts())).await;
    let links = ["see https://a.example/b(hidden) now", "(hidden)"];
    let state = json!({ "rentals": 1, "note": NOTE, "combination": "(hidden)", "api_key": "(hidden)", "links": links });
    assert_eq!(view["state"], state);
    let look = post(&rig, "gym.locker/call", json!({ "key": "a/1", "command": "Look" })).await;
    assert_eq!(look.json()["reply"], state);
    assert_eq!(view["timers"][0]["input"], json!({ "combination": "(hidden)" }), "{view}");
    assert_eq!(view["dead_letters"][0]["to"], "gym.locker neighbour", "{view}");
    for (key, letters) in [("neighbour", &view["dead_letters"]), ("other", &json!([]))] {
        let view = post(&rig, "gym.locker/inspect", json!({ "key": key })).await.json();
        assert_eq!((&view["dead_letters"], &view["timer_count"]), (letters, &json!(0)), "{key}");
    }

    let (mut page, mut keys) = (view["tables"][0].clone(), Vec::new());
    for _ in 0..VISITS {
        keys.extend(page["rows"].as_array().unwrap().iter().map(|it| it["key"].clone()));
        let Some(cursor) = page["next"].as_str() else { break };
        let next = json!({ "key": "a/1", "table": "visits", "cursor": cursor });
        page = post(&rig, "gym.locker/inspect", next).await.json()["tables"][0].clone();
    }
    assert_eq!(keys, (0..VISITS).map(|it| it.to_string()).collect::<Vec<_>>());

    let deposit = json!({ "key": "7", "command": "Deposit", "input": CANARY });
    assert_eq!(post(&rig, "gym.safe/call", deposit).await.json()["reply"], "(hidden)");
    let safe = post(&rig, "gym.safe/inspect", json!({ "key": "7" })).await.json();
    assert_eq!(safe["tables"][0]["rows"], json!([{ "key": "(hidden)", "value": "(hidden)" }]));
    assert_eq!(safe["timers"][0]["input"], "(hidden)");
    let ann = rig.register("ann").await;
    let account = post(&rig, "accounts.account/inspect", json!({ "key": ann.id })).await.json();
    assert_eq!((&account["state"], &account["tables"]), (&json!("(hidden)"), &json!([])));

    let log = Value::from(entries(&rig, "").await).to_string();
    assert!(log.contains("kind=gym.locker key=a/1 command=Rent") && !log.contains(CANARY), "{log}");
    assert!(log.contains("kind=gym.locker key=a/1 table=visits"), "{log}");
}

#[tokio::test]
async fn bad_input_and_missing_scopes_change_nothing() {
    let (rig, view) = gym(node::app()).await;
    let call = |command: &str| json!({ "key": "1", "command": command });
    let (one, cursor) = (|| json!({ "key": "1" }), &view["tables"][0]["next"]);
    let with =
        |command: &str, input: Value| json!({ "key": "a/1", "command": command, "input": input });
    let account = json!({ "key": Id(1), "command": "Open" });
    let cases = [
        ("all", "gym.pool/inspect", one(), "kind_unknown"),
        ("all", "gym.safe/inspect", json!({ "key": "one" }), "invalid_input"),
        ("all", "gym.locker/inspect", json!({ "key": "a".repeat(300) }), "invalid_input"),
        ("all", "gym.locker/inspect", json!({ "key": "1", "table": "a" }), "table_unknown"),
        (
            "all",
            "gym.locker/inspect",
            json!({ "key": "1", "table": "visits", "cursor": cursor }),
            "invalid_input",
        ),
        ("all", "gym.locker/call", call("Paint"), "command_unknown"),
        ("all", "gym.locker/call", with("Evict", json!({ "now": true })), "invalid_input"),
        ("all", "gym.locker/call", with("Force", json!({ "combination": "" })), "locker_jammed"),
        ("all", "accounts.account/call", account, "kind_hidden"),
        ("all", "ids.generator/inspect", one(), "ok"),
        ("inspect", "ids.generator/inspect", one(), "scope_missing"),
        ("inspect", "gym.locker/call", call("Look"), "scope_missing"),
        ("inspect:gym.safe", "gym.safe/inspect", one(), "ok"),
        ("inspect:gym.safe", "gym.locker/inspect", one(), "scope_missing"),
        ("call:ids.generator", "ids.generator/call", call("Take"), "scope_missing"),
        ("call:gym.safe", "gym.locker/call", call("Look"), "scope_missing"),
        ("call:gym.locker", "gym.locker/call", call("Look"), "ok"),
        ("call", "gym.locker/call", with("Evict", json!({})), "scope_missing"),
        ("call staff", "gym.locker/call", call("Evict"), "ok"),
    ];
    for (scopes, path, body, expected) in cases {
        let key = Key::new(&rig, &scopes.split(' ').collect::<Vec<_>>()).await;
        let answer = send(&rig, &key.secret, &format!("POST entities/{path}"), body).await;
        assert_eq!(outcome(&answer), expected, "{scopes} {path}: {answer:?}");
    }
    let after = post(&rig, "gym.locker/inspect", json!({ "key": "a/1" })).await.json();
    assert_eq!(after["state"], view["state"]);

    // Before a kind of roost joins this list, check that it holds no credential, and that no command grants rights.
    let kinds = send(&rig, &rig.operator, "GET entities", Value::Null).await.json();
    let names = |inspection: &str| {
        let kinds =
            kinds["items"].as_array().unwrap().iter().filter(|it| it["inspection"] == inspection);
        kinds.map(|it| it["name"].as_str().unwrap()).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(names("scoped"), "gym.locker gym.safe");
    assert_eq!(
        names("restricted"),
        "feeds.feed follows.follower ids.generator polls.poll polls.pollster posts.author"
    );
}

#[tokio::test]
async fn the_command_line_and_the_plain_console_show_an_entity() {
    let (rig, _) = gym(roost::App::new("gym")).await;
    let (key, home) = (Key::new(&rig, &["call", "inspect"]).await, folder("entities"));
    let file = home.join("key");
    std::fs::write(&file, &key.secret).unwrap();
    let rent =
        r#"entities call gym.locker b Rent {"note":"","combination":""} --idempotency-key twice"#;
    for (line, is_success, expected) in [
        (rent, true, "1\n"),
        (rent, true, "1\n"),
        ("entities call gym.locker a/1 Look", true, r"<b>tea</b>\u001b[2J\u009b"),
        ("entities call gym.locker b Rent {", false, "malformed_json"),
        ("entities call gym.locker b Rent", false, "missing field `note`"),
        ("entities call gym.locker b Paint", false, "Rent, Force, Evict, Look"),
        ("entities inspect", true, "gym.safe"),
        ("entities inspect gym.locker", true, "Rent, Force, Evict"),
        ("entities inspect gym.locker a/1", true, "locker_jammed"),
        (
            "entities inspect gym.locker a/1 --table visits",
            true,
            "More rows: --table visits --cursor ",
        ),
    ] {
        let mut command = crate::command_line::roost(&line.split(' ').collect::<Vec<_>>());
        command.args(["--to", &rig.url(), "--token-file"]).arg(&file);
        let output = tokio::process::Command::from(command).output().await.unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success() == is_success && text.contains(expected), "{line}: {text}");
        assert!(!text.contains(['\u{1b}', '\u{9b}']), "{line}: {text:?}");
    }
    check_console(&rig).await;
}

#[tokio::test]
async fn the_console_of_the_web_app_shows_an_entity() {
    check_console(&gym(node::app()).await.0).await;
}

async fn check_console(rig: &Rig) {
    let key = Key::new(rig, &["inspect"]).await;
    let Some(found) = browse("entities.mjs", &[&rig.url(), &key.secret]).await else { return };
    let expected = json!({ "errors": [], "note": NOTE, "timer": "Force", "letter": "locker_jammed", "tooWide": 0 });
    assert_eq!(found, expected);
}
