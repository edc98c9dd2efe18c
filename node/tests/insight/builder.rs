//! Applications that `roost::App` puts together.
//!
//! Covers: `gateway`, `node`, `roost`, `server`.

use std::fs::{self, File};
use std::future::ready;
use std::io;
use std::panic::resume_unwind;
use std::path::Path;

use actors::posts::api::PullAboveFollowers;
use boot::secret::ClusterSecret;
use config::Config;
use rig::{Rig, ask, quick};
use roost::prelude::*;
use roost::{App, Plugin};
use server::launch::{ServingNode, StartMode};
use testkit::{ROOT, folder};

#[data]
#[derive(Default)]
struct Counter {
    count: u64,
}

#[data]
struct Add {
    amount: u32,
}

#[data]
struct Echo {
    value: f64,
}

#[data]
struct Report {}

/// An entity kind that no service registers.
#[data]
#[derive(Default)]
struct Office {}

#[data]
struct Receive {}

#[actor("office", key = String)]
impl Office {
    #[command(1)]
    fn receive(&mut self, _: Receive) {}
}

#[actor("counter", key = String)]
impl Counter {
    #[command(1)]
    fn add(&mut self, Add { amount }: Add) -> u64 {
        if amount == 13 {
            // A panic without a backtrace, which can take longer than an attempt and so leave the outcome unknown.
            resume_unwind(Box::new("canary: a defect of a handler"));
        }
        self.count += u64::from(amount);
        self.count
    }

    #[command(2)]
    fn report(&mut self, _: Report, cx: &mut Context<'_, Self>) {
        cx.send_or(&cx.key(), &Receive {}, &Add { amount: 1 });
        cx.send(&cx.key(), &Receive {});
    }

    #[query(1)]
    fn echo(&self, echo: Echo) -> f64 {
        echo.value
    }
}

#[derive(clap::Args)]
struct NoFlags;

fn route() -> Route {
    Route::command::<Add>(Method::Post, "/counters/{name}", Of::Path("name")).anyone()
}

fn tally() -> App {
    App::new("tally").service(Service::new("counters").entity::<Counter>().route(route()))
}

/// Settings that name no service of the platform.
fn plain() -> Config {
    Config { settings: [].into(), ..quick() }
}

fn refusal(app: App, config: &Config) -> String {
    let checked = app.program().and_then(|mut it| Ok(it.configure(config)?));
    checked.err().map_or("accepted".to_owned(), |it| it.to_string())
}

#[tokio::test]
async fn an_application_serves_its_routes_and_the_core_and_nothing_else() {
    let rig = Rig::of(&plain(), tally()).await;
    let add = |amount: u32| ask("POST /counters/a").json(format!(r#"{{"amount":{amount}}}"#));
    assert_eq!(rig.send(add(2)).await.json(), 2);
    assert_eq!(rig.send(add(13)).await.status, 500);
    assert_eq!(rig.send(add(3)).await.json(), 5);

    let document = rig.send(ask("GET /openapi.json")).await.json();
    let paths = document["paths"].as_object().unwrap();
    let has = ["/counters/{name}", "/metrics", "/v2/accounts", "/v2/me/feed"]
        .map(|it| paths.contains_key(it));
    assert_eq!(has, [true, true, false, false]);
    // A page of the core must not query an entity of a plugin.
    for (path, _) in paths.iter().filter(|(path, it)| it["get"].is_object() && !path.contains('{'))
    {
        let answer = rig.send(ask(&format!("GET {path}")).token(&rig.operator)).await;
        assert!(answer.status < 500, "{path}: {answer:?}");
    }
}

#[tokio::test]
async fn routes_take_floats_unchanged_and_can_be_named() {
    let echo = |path| Route::query::<Echo>(path, Of::Path("name")).anyone();
    let routes = Service::new("echoes").route(echo("/echo/{name}"));
    let routes = routes.route(echo("/echo/{name}/{value}").named("EchoPath"));
    let rig = Rig::of(&plain(), tally().service(routes)).await;
    for text in ["0.9999999999999999", "124.89999999999999", "-2.0"] {
        for path in ["/echo/a?value=", "/echo/a/"] {
            assert_eq!(rig.send(ask(&format!("GET {path}{text}"))).await.json().to_string(), text);
        }
    }
    let paths = rig.send(ask("GET /openapi.json")).await.json()["paths"].take();
    assert_eq!(paths["/echo/{name}"]["get"]["operationId"], "Echo");
    assert_eq!(paths["/echo/{name}/{value}"]["get"]["operationId"], "EchoPath");
}

#[tokio::test]
async fn a_dead_letter_or_the_log_says_that_a_service_is_missing() {
    let log = folder("missing-service").join("log");
    tracing_subscriber::fmt().with_ansi(false).with_writer(File::create(&log).unwrap()).init();
    let report = Route::command::<Report>(Method::Post, "/reports/{name}", Of::Path("name"));
    let rig =
        Rig::of(&plain(), tally().service(Service::new("reports").route(report.anyone()))).await;
    assert!(rig.send(ask("POST /reports/a").json("{}")).await.status < 300);
    let is_listed = async || {
        let inspect = ask("POST /v2/operator/entities/counter/inspect").json(r#"{"key":"a"}"#);
        let view = rig.send(inspect.token(&rig.operator)).await;
        testkit::matching(view.json(), |it| it["dead_letters"][0]["code"] == "service_missing")
    };
    testkit::until("the dead letter is listed", is_listed).await;
    let log = fs::read_to_string(log).unwrap();
    assert_eq!(log.matches(r#"code="service_missing" from="counter a""#).count(), 1, "{log}");
}

#[tokio::test]
async fn an_application_reseals_its_credentials() {
    let rig = Rig::of(&plain(), tally()).await;
    let is_done = async || {
        let list = rig.send(ask("GET /v2/operator/credentials").token(&rig.operator)).await.json();
        testkit::matching(list, |it| it["pending_shards"].as_array().is_some_and(Vec::is_empty))
    };
    testkit::until("all shards are resealed", is_done).await;
}

#[tokio::test]
async fn a_plugin_brings_the_services_and_parts_that_it_needs() {
    let rig = Rig::of(&plain(), tally().with(s3::plugin()).with(roost::accounts())).await;
    let user = rig.register("alice").await;
    let answer = rig.send(ask("GET /v2/me/buckets").token(&user.token)).await;
    assert_eq!(answer.status, 200, "{answer:?}");
}

#[tokio::test]
async fn only_operators_create_accounts_where_registration_is_closed() {
    let closed = plain().with("site", "registration", "closed");
    let rig = Rig::of(&closed, tally().with(roost::accounts())).await;
    let ann = |line: &str| ask(line).json(r#"{"handle":"ann","password":"correct horse battery"}"#);
    for (request, status) in [
        (ann("POST /v2/accounts"), 404),
        (ann("POST /v2/accounts").token(&rig.operator), 201),
        (ann("POST /v2/sessions"), 201),
    ] {
        let answer = rig.send(request).await;
        assert_eq!(answer.status, status, "{answer:?}");
    }
}

#[tokio::test]
async fn the_document_has_the_release_and_the_names_of_the_application() {
    // Built-in routes have these names too. The document has other ones for the first two.
    let names = [("Alive", "/a/{name}"), ("Finalize", "/b/{name}"), ("StartBackup", "/c/{name}")];
    let mut service = Service::new("other");
    for (name, path) in names {
        let mut route = route();
        (route.name, route.path) = (name, path);
        service = service.route(route);
    }
    let rig = Rig::of(&plain(), tally().release(7).service(service)).await;
    let document = rig.send(ask("GET /openapi.json")).await.json();
    assert_eq!(document["info"]["version"], "7");
    let paths = &document["paths"];
    for (name, path) in names {
        assert_eq!(paths[path]["post"]["operationId"], name);
    }
    assert_eq!(paths["/livez"]["get"]["operationId"], "CheckLiveness");
    let finalize = &paths["/v2/operator/release"]["put"];
    assert_eq!(finalize["operationId"], "FinalizeRelease");
    let backup = &paths["/v2/operator/backups"]["post"];
    assert_eq!(backup["operationId"], "StartBackup_post_v1_operator_backups");
}

#[test]
fn a_path_that_is_taken_or_malformed_ends_the_start() {
    for (at, path) in ["/v2/operator/keys", "/counters/{other}", "counters"].into_iter().enumerate()
    {
        let route = Route::command::<Add>(Method::Post, path, Of::Only("a"));
        let program = tally().service(Service::new("other").route(route)).program().unwrap();
        let config = Config { data: folder(&format!("route-invalid-{at}")), ..plain() };
        let begin = StartMode { restore: None, waits: &|what| panic!("{what}") };
        let started = ServingNode::start(&config, &ClusterSecret::random(), program, begin);
        let error = started.map(ServingNode::stop).expect_err(path).to_string();
        assert!(error.starts_with("route_invalid") && error.contains(path), "{error}");
    }
}

#[test]
fn mistakes_are_named_before_the_start() {
    let other = || Service::new("other");
    let cases = [
        (App::new("My shop"), "application_name_invalid", "My shop"),
        (App::new("roost"), "application_name_invalid", "taken"),
        (tally().service(other().needs("payments")), "service_missing", "payments"),
        (tally().with(s3::plugin()), "service_missing", "accounts"),
        (App::new("tally").service(other().route(route())), "service_missing", "counter"),
        (tally().service(Service::new("jobs")), "name_in_use", "service `jobs`"),
        (tally().service(other()).service(other()), "name_in_use", "service `other`"),
        (tally().service(other().route(route())), "name_in_use", "`POST /counters/{name}`"),
        (tally().with(roost::ids()).with(roost::ids()), "name_in_use", "plugin `ids`"),
    ];
    for (app, code, named) in cases {
        let error = refusal(app, &plain());
        assert!(error.starts_with(code) && error.contains(named), "{code}, {named}: {error}");
    }
    let status =
        Plugin::new("own").command("status", "Shows.", |NoFlags| ready(io::Result::Ok(())));
    let error = tally().with(status).command_line().unwrap_err().to_string();
    assert!(error.contains("command `status` twice"), "{error}");
}

#[test]
fn settings_that_an_application_cannot_honour_are_refused() {
    let approval = plain().with("site", "registration", "approval");
    let error = refusal(tally().with(roost::accounts()), &approval);
    assert!(error.starts_with("setting_invalid: [site] registration"), "{error}");
    let error = refusal(tally(), &quick());
    assert!(error.contains("no service has a setting previews.enabled"), "{error}");
}

#[test]
fn help_has_the_name_and_the_commands_of_the_application() {
    let mut program = tally().command_line().unwrap();
    let names: Vec<_> = program.get_subcommands().map(|it| it.get_name().to_owned()).collect();
    let has =
        ["dev", "entities", "backups", "stores", "sync"].map(|it| names.contains(&it.to_owned()));
    assert_eq!(has, [true, true, true, false, false], "{names:?}");

    let mut help = program.render_long_help().to_string();
    help.extend(program.get_subcommands_mut().map(|it| it.render_long_help().to_string()));
    assert!(help.contains("tally node --secret-file secret --data /var/lib/roost"), "{help}");
    assert!(!help.contains("--demo"), "{help}");
    for name in names {
        assert!(!help.contains(&format!("roost {name}")), "{name}: {help}");
    }
}

#[test]
fn an_application_has_the_verbs_of_its_routes_and_keeps_its_own_commands() {
    const VERBS: &[roost::Verb] = &[roost::Verb::route("add", "POST /counters/{name}")];
    let own = Plugin::new("own").nouns(&[roost::Noun::new("counters", "Counts", VERBS)]).command(
        "queues",
        "Shows.",
        |NoFlags| ready(io::Result::Ok(())),
    );
    let program = tally().with(own).command_line().unwrap();
    for (line, is_taken) in [
        ("counters add visits --input -", true),
        ("limits list", true),
        ("moderators list", false),
        ("queues", true),
        ("queues list", false),
    ] {
        let parsed = program.clone().no_binary_name(true).try_get_matches_from(line.split(' '));
        assert_eq!(parsed.is_ok(), is_taken, "{line}");
    }
}

#[test]
fn sample_file_has_every_setting_with_its_default() {
    let mut program = node::app().program().unwrap();
    let settings = program.load(Some(&Path::new(ROOT).join("config/roost.toml"))).unwrap().settings;
    let defaults = program.services().iter().flat_map(|it| &it.settings);
    assert_eq!(settings, defaults.map(|it| (it.name.to_owned(), it.default)).collect());
    program.configure(&Config { settings, ..quick() }).unwrap();
}

#[test]
fn settings_of_services_are_checked_and_applied() {
    const NAME: &str = "posts.pull_above_followers";
    let set = |name: &str, value| Config { settings: [(name.to_owned(), value)].into(), ..quick() };
    let (registry, _) = node::app().program().unwrap().configure(&set(NAME, 300)).unwrap();
    assert_eq!(registry.settings.get::<PullAboveFollowers>(), 300);
    let error = refusal(node::app(), &set(NAME, 1));
    assert!(error.ends_with("expected a number from 256 to 10000000"), "{error}");
    let error = refusal(node::app(), &set("posts.push", 1));
    assert!(error.split_once("there are: ").is_some_and(|it| it.1.contains(NAME)), "{error}");
}
