//! Unchanged clients send events, `pyarrow` reads the files, and a browser uses the console.

use serde_json::json;
use testkit::tool;

use super::lake::Lake;

#[tokio::test]
async fn python_clients_send_and_pyarrow_reads_through_s3() {
    let Some(python) = tool("ROOST_TEST_CAPTURE_PYTHON") else { return };
    let Some(lake) = Lake::start(&[]).await else { return };
    let found = lake.script(&python, "clients.py", &[]).await;
    let expected = json!([
        ["posthog", "deflate", "ben", null, null, true],
        ["posthog", "gzip", "ben", null, null, true],
        ["posthog", "none", "ben", null, null, true],
        ["posthog", "paid", "ann", null, 3, false],
        ["segment", "identify", "cho", null, null, false],
        ["segment", "ordered", "cho", null, 5, false],
        ["segment", "page", null, "device", null, false],
    ]);
    assert_eq!(found["events"], expected);
    assert_eq!(found["export"], json!([{ "a": 1, "b": 0.5, "c": "차", "d": null }]));
}

#[tokio::test]
async fn javascript_clients_send_from_node_and_from_a_page_of_another_site() {
    let tools =
        ["ROOST_TEST_CAPTURE_JS", "ROOST_TEST_CENTRIFUGE_JS", "ROOST_TEST_CHROMIUM"].map(tool);
    let [Some(modules), Some(_), Some(_)] = tools else { return };
    let Some(lake) = Lake::start(&[]).await else { return };
    assert_eq!(lake.script("node", "clients.mjs", &[&modules]).await, json!([200, 200]));
    let sql = "SELECT event, user_id, anonymous_id IS NOT NULL FROM events WHERE source IN ('posthog', 'segment') ORDER BY source, event";
    let expected = json!([
        ["$autocapture", null, "true"],
        ["$identify", "emil", "true"],
        ["$pageleave", "emil", "true"],
        ["$pageview", null, "true"],
        ["as guest", null, "true"],
        ["from node", "dora", "false"],
        ["on leaving", "emil", "true"],
        ["alias", "emil", "true"],
        ["identify", "finn", "true"],
        ["ordered", "finn", "true"],
        ["page", null, "true"],
    ]);
    lake.until_rows(sql, expected).await;
    let persons = "SELECT DISTINCT user_id FROM activity WHERE source <> 'service' ORDER BY 1";
    // Finn was identified before the alias.
    assert_eq!(lake.rows(persons).await, json!([["dora"], ["emil"], ["finn"]]));
}

#[tokio::test]
async fn the_console_runs_saves_and_exports_a_query() {
    let [Some(_), Some(_)] = ["ROOST_TEST_CENTRIFUGE_JS", "ROOST_TEST_CHROMIUM"].map(tool) else {
        return;
    };
    let Some(lake) = Lake::start(&[]).await else { return };
    lake.until_rows("SELECT COUNT(*) > 0 FROM events", json!([["true"]])).await;
    let expected = json!({
        "cells": ["<b>=a", "0.00004", "9007199254740993"],
        "taken": "This name is taken.",
        "csv": "<b>=a,0.00004,9007199254740993",
        "errors": [],
    });
    assert_eq!(lake.script("node", "console.mjs", &[]).await, expected);
}
