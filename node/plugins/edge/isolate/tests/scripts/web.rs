//! Compatibility: the web APIs against those of Node.js, and an application written with Hono.

use std::process::Command;

use isolate::ScriptHttpResponse;

use crate::rig::{evaluator, fetch, host, pool, request, run, script, text};
use crate::workerd::program;

pub(crate) fn output(command: &mut Command) -> String {
    let output = command.output().expect("the tool is installed");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("the output is text")
}

#[tokio::test]
async fn web_apis_agree_with_node() {
    // Node.js is installed with any tool from npm.
    let Some(_) = testkit::tool("ROOST_TEST_HONO") else { return };
    let cases: Vec<&str> = include_str!("expressions.txt").lines().collect();
    let programs: Vec<String> = cases.iter().copied().map(program).collect();
    let print = programs.iter().map(|it| format!("console.log(JSON.stringify(await {it}));"));
    let node = ["--input-type=module", "--eval", &print.collect::<Vec<_>>().concat()];
    let expected = output(Command::new("node").args(node));
    assert_eq!(expected.lines().count(), cases.len());
    let (pool, mut differences) = (pool(evaluator()), Vec::new());
    for ((case, program), expected) in cases.iter().zip(&programs).zip(expected.lines()) {
        let actual = run(&pool, &format!("return {program}")).await;
        if actual.as_deref() != Ok(expected) {
            differences.push(format!("{case}\n  node: {expected}\n  here: {actual:?}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

fn header<'a>(response: &'a ScriptHttpResponse, name: &str) -> Vec<&'a str> {
    response.headers.iter().filter(|it| it.0 == name).map(|it| &*it.1).collect()
}

#[tokio::test]
async fn a_hono_application_runs_unchanged() {
    let Some(modules) = testkit::tool("ROOST_TEST_HONO") else { return };
    let mut esbuild = Command::new(format!("{modules}/.bin/esbuild"));
    esbuild.args(["--bundle", "--format=esm", "tests/scripts/hono.js"]).env("NODE_PATH", modules);
    let pool = pool(script(&output(&mut esbuild)));
    let ask = async |method, path, headers: &[(&str, &str)], body| {
        fetch(&pool, request(method, path, headers, body), host().0).await.unwrap()
    };

    let user = ask("GET", "/users/j%C3%BC?tab=a+b", &[("Origin", "http://b.test")], "").await;
    assert_eq!(text(&user), r#"{"name":"jü","tab":"a b"}"#);
    assert_eq!(header(&user, "access-control-allow-origin"), ["*"]);
    let cached = [("If-None-Match", header(&user, "etag")[0])];
    assert_eq!(ask("GET", "/users/j%C3%BC?tab=a+b", &cached, "").await.status, 304);
    assert_eq!(ask("OPTIONS", "/users/a", &[], "").await.status, 204);
    assert_eq!(text(&ask("HEAD", "/users/a", &[], "").await), "");
    assert_eq!(ask("GET", "/missing", &[], "").await.status, 404);

    let login = ask("POST", "/login", &[], r#"{"name":"ann"}"#).await;
    let cookies = header(&login, "set-cookie");
    let cookies: Vec<&str> = cookies.iter().filter_map(|it| it.split(';').next()).collect();
    let (bearer, cookies) = (format!("Bearer {}", text(&login)), cookies.join("; "));
    let me = ask("GET", "/me", &[("Authorization", &bearer), ("Cookie", &cookies)], "").await;
    assert_eq!(text(&me), r#"["ann","dark","ann"]"#);
    let forged = bearer.replacen(".e", ".f", 1);
    assert_eq!(ask("GET", "/me", &[("Authorization", &forged)], "").await.status, 401);

    let form = [("Content-Type", "application/x-www-form-urlencoded")];
    assert_eq!(text(&ask("POST", "/form", &form, "a=1+%C3%BC").await), r#"["1 ü",null]"#);
    let form = [("Content-Type", "multipart/form-data; boundary=B")];
    let parts = "--B\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n1\r\n--B\r\n\
        Content-Disposition: form-data; name=\"file\"; filename=\"f.txt\"\r\n\r\nx\r\ny\r\n--B--\r\n";
    assert_eq!(text(&ask("POST", "/form", &form, parts).await), r#"["1","x\r\ny"]"#);

    assert_eq!(text(&ask("GET", "/stream", &[], "").await), "one\ntwo\nthree");
    assert_eq!(text(&ask("GET", "/events", &[], "").await), "event: tick\ndata: 1\n\n");
}
