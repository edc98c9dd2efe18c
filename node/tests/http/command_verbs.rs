//! The grammar `roost NOUN VERB`: the requests that verbs send, help and completions.
//!
//! Covers: `client`, `roost`.

use axum::Router;
use axum::http::{Method, StatusCode, Uri};
use rig::{Rig, ask, quick, rig};
use serde_json::json;
use testkit::{folder, matching, until};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::access::login::Laptop;
use crate::jobs::counts;

/// A command, and a part of the request that it sends.
const REQUESTS: &str = r#"
audit-log search search -n 7 | audit-log?text=search&limit=7
backups status | GET /v2/operator/backups
backups create b --verify --keep-days 3 | "keep_days":3
blobs status | GET /v2/operator/blob-store
entities call a.b k Add -1 | POST /v2/operator/entities/a.b/call
entities list a.b --limit 7 | "limit":7
dead-letters list 3 --cursor c | GET /v2/operator/shards/3/dead-letters?limit=100&cursor=c
dead-letters retry 3 1 | POST /v2/operator/shards/3/dead-letters/1/redrive
workflows list | GET /v2/operator/workflows
workflows cancel w k --force | "is_forced":true
event-consumers list list | GET /v2/operator/consumers
crawls list | GET /v2/operator/crawls
crawls start a b --depth 2 | "seeds":["a","b"]
crawls start a --archive ann web | GET /v2/handles/ann
crawls pause 1 | crawls/1/state {"state":"paused"}
credentials status | GET /v2/operator/credentials
nodes drain c --no-wait | PUT /v2/operator/nodes/c/drain
shards explain 3 | GET /v2/operator/shards/3/placement
files list | GET /v2/me/files
files delete 1 | DELETE /v2/me/files/1
functions list | GET /v2/operator/functions
shards hot | GET /v2/operator/hot
entities inspect a.b k --table t --cursor -x | "-x"
queues list | GET /v2/operator/queues?
queues show list | GET /v2/operator/queues/list/jobs
queues retry q all | retry_dead
queues discard q 1 | DELETE /v2/operator/queues/q/jobs/1
queues pause q | "is_paused":true
queues resume q | "is_paused":false
webhooks deliveries w --state failed -n 7 | webhooks/w/deliveries?state=failed&limit=7
keys list | GET /v2/operator/keys
shards move 3 --auto | DELETE /v2/operator/shards/3/placement
regions show | GET /v2/operator/region
regions prefer eu | "eu"
regions clear | null
nodes remove c | DELETE /v2/operator/nodes/c
backups restore b --store s --as t | POST /v2/operator/restores
search status | GET /v2/operator/search
shards list | GET /v2/operator/shards
shards split 3 | /v2/operator/shards/3/split
reports list | GET /v2/operator/reports
reports show r | GET /v2/operator/reports/r/results
warehouse query SELECT 1 | SELECT 1
stores list | GET /v2/stores
nodes undrain c | DELETE /v2/operator/nodes/c/drain
upstreams list | GET /v2/operator/upstreams
nodes weigh c 200 | "weight":200
"#;

/// Lines of a shell, each with a part of its output. After `!`, the command has to fail.
const TASKS: &str = r#"
roost users create ann --password-file password --json | sed 's/.*"token":"\([^"]*\).*/\1/' >token; echo made => made
roost users reset-password ann --json => "code":"
roost users remove-second-factor ann => Done.
roost moderators list => `roost moderators add HANDLE`
roost moderators add ann => Done.
roost moderators remove ann => Done.
roost keys list 2>&1 >/dev/null => There are no keys.
roost stores list 2>&1 >/dev/null => There are no stores.
! roost keys --to $URL => a verb is missing
! roost limits --json => a verb is missing
roost limits set slow --limit 77 --by address --mode dry_run; roost limits list | tr -s ' ' => slow 77
! roost limits set slow --limit many => expected a number
! roost limits set slow --limit 1 --mode loud => enforce, dry_run, off
! roost limits set slow => --limit
! roost limits delete .. => expected a name
! echo [] | roost limits set slow --input - => input_invalid
! echo '{"limt":1}' | roost limits set slow --limit 1 --input - => unknown_field
roost purges create --tag prices; roost purges list => prices
roost broadcasts send news --text 12 => announcement
roost templates set like en --one Liked --two b --many c --body d; roost templates list => Liked
roost reserved-handles add aaa; roost reserved-handles add bbb; roost reserved-handles list --limit 1 => --cursor
roost reserved-handles list --json => "items":["aaa","bbb"]
roost sagas list --json => "items":[
roost schedules set digest --queue app.digests --start 2100-01-01T00:00:00Z --rule @daily => 2100-01-02
roost schedules pause digest; roost schedules show digest --json => "is_paused":true
roost flags set editor --default-variant on --is-public --json >flag; roost flags set editor --input flag --default-variant off --json => "is_public":true
roost dead-letters list 0 => no dead letters
roost dead-letters list => no dead letters
! roost dead-letters retry --entity shop.order 17 => dead_letter_unknown
roost workflows list => no workflows
roost entities list-quarantined => no quarantined entities
roost entities list-quarantined 0 --json => []
roost entities list-quarantined 0 => no quarantined entities
! roost entities release 0 accounts.account 0000000000000g000000000001 => not_quarantined
! roost users reject ann => --yes
! roost users reject nobody --yes => handle_unknown
roost alert-rules list => StorageFull
! echo { | roost alert-rules set Broken --input - => input_invalid
echo '{"matchers":{"instance":"b"},"comment":"new disk","ends_at":"'$(date -u -d '2 hours' +%FT%TZ)'"}' | roost silences set disk --input - && roost silences list => new disk
roost silences delete disk; roost silences list => There are no silences.
roost alert-receivers list => There are no receivers.
roost buckets create ann photos; roost buckets list ann => photos
roost access-keys create --label laptop --to $URL >made; roost access-keys list --to $URL => laptop
! roost access-keys list --to $URL --config token => token of an account
roost files put password --to $URL; roost files list --to $URL --json => "name":"password"
roost functions list => `roost functions deploy NAME FILE`
echo "<$(roost crawls list 2>/dev/null)>" => <crawl  state  seed  progress>
! roost users suspend nobody => handle_unknown
roost users suspend ann => Done.
roost users export-drive ann ann.zip >saved; head -c 2 ann.zip => PK
! roost users export-drive ann ann.zip => file_unwritable
roost users export-files ann uploads.zip >saved; grep -ao password uploads.zip => password
roost users export ann => "ann"
! roost users erase ann => --yes
echo 1 2 >edges; printf 'post\nHello\n' >posts; "$0-bench" import --follows edges --posts posts --verify --json >log; cat log => "follows":{"count":2,
tail -n 1 log => "feeds":2,
"#;

#[tokio::test]
async fn verbs_send_their_requests() {
    let echo = |method: Method, uri: Uri, body: String| async move {
        let detail = format!("{method} {uri} {body}");
        (StatusCode::CONFLICT, json!({ "code": "echo", "detail": detail }).to_string())
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let flags = format!("--to http://{} --token-file key", listener.local_addr().unwrap());
    let mut server = JoinSet::new();
    server.spawn(axum::serve(listener, Router::new().fallback(echo)).into_future());
    let laptop = Laptop(folder("requests"));
    laptop.shell("echo key >key").await.unwrap();
    for case in REQUESTS.trim().lines() {
        let (line, expected) = case.split_once(" | ").unwrap();
        let error = laptop.shell(&format!("roost {line} {flags}")).await.unwrap_err();
        assert!(error.contains("echo: ") && error.contains(expected), "{case}: {error}");
    }
}

#[tokio::test]
async fn the_tasks_of_an_operator_have_commands() {
    let (laptop, rig) = (Laptop(folder("verbs")), rig().await);
    let (url, key) = (rig.url(), &rig.operator);
    let login = format!("echo 'correct horse' >password; echo {key} | roost login {url}");
    laptop.shell(&login).await.unwrap();
    for case in TASKS.trim().lines() {
        let (line, expected) = case.split_once(" => ").unwrap();
        laptop.prints(&format!("URL={url}; exec 2>&1; {line}"), expected).await;
    }
    until("she is listed", async || {
        let list = laptop.prints("roost users list --standing suspended", "handle").await;
        matching(list, |it| it.contains("\nann "))
    })
    .await;
    laptop.prints("roost users erase ann --yes", "Done.").await;
}

#[tokio::test]
async fn queues_list_prints_the_queues_of_all_pages() {
    let (laptop, rig) = (Laptop(folder("queue-pages")), rig().await);
    let queues: Vec<_> = (0..101).map(|it| format!("tests.q{it:03}")).collect();
    for queue in &queues {
        let enqueue = ask(&format!("POST /v2/operator/queues/{queue}/jobs")).token(&rig.operator);
        let answer = rig.send(enqueue.json(r#"{"payload":""}"#)).await;
        assert_eq!(answer.status, 201, "{answer:?}");
    }
    let (url, key) = (rig.url(), &rig.operator);
    let list = format!("echo {key} >key; roost queues list --to {url} --token-file key");
    // A queue reports to its owner by a message, which may arrive after the reply.
    until("all queues are listed", async || {
        matching(laptop.prints(&list, "queue ").await, |table| {
            let names = table.lines().filter_map(|it| it.split(' ').next());
            names.filter(|it| it.starts_with("tests.")).eq(queues.iter().map(String::as_str))
        })
    })
    .await;
}

/// The first cell of each row, sorted.
fn sorted_ids<'a>(rows: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut ids: Vec<_> = rows.filter_map(|it| it.split(' ').next()).collect();
    ids.sort_unstable();
    ids
}

#[tokio::test]
async fn queues_show_prints_the_jobs_of_all_pages() {
    let (laptop, rig) = (Laptop(folder("job-pages")), rig().await);
    let mut jobs = Vec::new();
    for _ in 0..101 {
        // The worker cannot read this payload, so the job is dead after one attempt.
        let enqueue = ask("POST /v2/operator/queues/jobs.probe/jobs").token(&rig.operator);
        let answer = rig.send(enqueue.json(r#"{"payload":"no JSON"}"#)).await;
        assert_eq!(answer.status, 201, "{answer:?}");
        jobs.push(answer.field("job"));
    }
    jobs.sort_unstable();
    counts(&rig, "jobs.probe", "dead", 101).await;
    let (url, key) = (rig.url(), &rig.operator);
    let show = format!("echo {key} >key; roost queues show jobs.probe --to {url} --token-file key");
    // On a busy machine a partition may answer too late.
    until("all dead letters are shown", async || {
        matching(laptop.prints(&show, "job ").await, |it| sorted_ids(it.lines().skip(1)) == jobs)
    })
    .await;
}

#[tokio::test]
async fn webhooks_deliveries_prints_pages_up_to_its_limit() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let receiver = format!("http://{}", listener.local_addr().unwrap());
    let mut server = JoinSet::new();
    server.spawn(
        axum::serve(listener, Router::new().fallback(|| async { StatusCode::OK })).into_future(),
    );
    let laptop = Laptop(folder("delivery-pages"));
    let rig = Rig::start(&quick().with("webhooks", "allowed_networks", "127.0.0.0/8")).await;
    let (url, key) = (rig.url(), &rig.operator);
    let flags = format!("--to {url} --token-file key");
    let set = format!("roost webhooks set shop --url {receiver} --events posts.published {flags}");
    laptop.shell(&format!("echo {key} >key; {set}")).await.unwrap();
    let mut deliveries = Vec::new();
    for _ in 0..102 {
        // The delivery is in the log when the route answers.
        let answer = rig.send(ask("POST /v2/operator/webhooks/shop/test").token(key)).await;
        deliveries.push(answer.field("id"));
    }
    deliveries.sort_unstable();
    for (limit, oldest, has_hint) in [(101, 1, true), (200, 0, false)] {
        let list = format!("roost webhooks deliveries shop --limit {limit} {flags} 2>&1");
        let printed = laptop.prints(&list, "The log has").await;
        let rows = printed.lines().filter(|it| it.contains("webhooks.test"));
        assert_eq!(sorted_ids(rows), deliveries[oldest..], "{printed}");
        assert_eq!(printed.contains("Raise --limit"), has_hint, "{printed}");
    }
}

#[tokio::test]
async fn functions_calls_reports_silent_nodes() {
    // The name of the function is the number of silent nodes.
    let calls = |uri: Uri| async move {
        let count = uri.path().split('/').find_map(|it| it.parse::<u32>().ok());
        json!({ "calls": [], "silent_nodes": count }).to_string()
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let flags = format!("--to http://{} --token-file key", listener.local_addr().unwrap());
    let mut server = JoinSet::new();
    server.spawn(axum::serve(listener, Router::new().fallback(calls)).into_future());
    let laptop = Laptop(folder("silent-calls"));
    for (count, expected) in [
        (0, "No call of this function is recorded."),
        (1, "No answer from 1 node: its calls are missing."),
        (2, "No answer from 2 nodes: their calls are missing."),
    ] {
        let line = format!("echo key >key; roost functions calls {count} {flags} 2>&1");
        let printed = laptop.prints(&line, expected).await;
        assert_eq!(printed.lines().skip(1).collect::<Vec<_>>(), [expected]);
    }
}

#[tokio::test]
async fn help_and_completions_show_one_grammar() {
    let laptop = Laptop(folder("completions"));
    let help = laptop.prints("roost --help", "\nMembers:\n  users ").await;
    assert!(!help.contains("Application:"), "a command has no group: {help}");
    assert!(!help.contains("\n  drain "), "{help}");
    laptop.prints("roost nodes drain --help", "roost nodes drain c").await;
    laptop.prints("roost dev --help", "6379").await;
    laptop.prints("roost status --help", "--token-file").await;
    laptop.fails("roost shards lst", "'list'").await;

    let complete = "roost completions bash >script; bash -c '. ./script; COMP_WORDS=(roost users e); \
        COMP_CWORD=2; _roost roost e users; echo ${COMPREPLY[*]}'";
    laptop.prints(complete, "export export-drive export-files erase").await;
    for shell in ["fish", "zsh"] {
        laptop.prints(&format!("roost completions {shell}"), "window-seconds").await;
    }
}
