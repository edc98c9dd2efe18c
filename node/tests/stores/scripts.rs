//! Scripts and functions: what the store adds to the interpreter.

use std::iter;

use rig::stores::Site;
use serde_json::json;

/// Pads a source until it is stored in a chunk.
fn padded(source: &str) -> String {
    source.to_owned() + &"\n-- A comment.".repeat(2_000)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_script_runs_many_times_in_a_transaction() {
    let (_site, mut client) = Site::with(json!({})).await;
    let sha1 = client.call(&["SCRIPT", "LOAD", &padded("return redis.call('incr', 'k')")]).await;
    let call = format!("EVALSHA {sha1} 0");
    client.pipeline(iter::once("MULTI".to_owned()).chain(vec![call.clone(); 500])).await;
    assert_eq!(client.line("EXEC").await, format!("{:?}", (1..=500).collect::<Vec<_>>()));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_store_decides_which_scripts_exist_and_not_the_cache() {
    let (site, mut client) = Site::with(json!({})).await;
    let call = format!("EVALSHA {} 0", client.call(&["SCRIPT", "LOAD", &padded("return 7")]).await);
    site.client(&site.create("b", json!({})).await).await.check(&[(&call, "-NOSCRIPT")]).await;
    // These fill the cache.
    for other in 0..25 {
        let source = format!("return #'{other:02}{}'", " ".repeat(200_000));
        assert_eq!(client.call(&["EVAL", &source, "0"]).await, "200002");
    }
    client.check(&[(&call, "7"), ("SCRIPT FLUSH", "OK"), (&call, "-NOSCRIPT")]).await;
}

#[tokio::test]
async fn a_replaced_library_runs_its_new_code() {
    let (_site, mut client) = Site::with(json!({})).await;
    let source = |name, result| {
        padded(&format!(
            "#!lua name={name}\nredis.register_function('f', function() return {result} end)"
        ))
    };
    for result in ["1", "2"] {
        assert_eq!(client.call(&["FUNCTION", "LOAD", "REPLACE", &source("a", result)]).await, "a");
        assert_eq!(client.line("FCALL f 0").await, result);
    }
    let refusal = client.call(&["FUNCTION", "LOAD", "REPLACE", &source("b", "3")]).await;
    assert_eq!(refusal, "-ERR Function f already exists");
    assert!(client.line("FUNCTION STATS").await.contains("libraries_count, 1, functions_count, 1"));
}

#[tokio::test]
async fn a_script_learns_what_its_access_key_permits() {
    let (site, mut writer) = Site::with(json!({})).await;
    let mut reader = site.client(&site.key("a", true).await.1).await;
    let ask = |call| format!("EVAL_RO \"return redis.acl_check_cmd(unpack(ARGV))\" 0 {call}");
    writer.check(&[(&ask("del k"), "1"), (&ask("nothing"), "-ERR Invalid command")]).await;
    reader.check(&[(&ask("del k"), "nil"), (&ask("get k"), "1")]).await;
}
