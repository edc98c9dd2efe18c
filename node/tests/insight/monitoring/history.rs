//! The history of metrics.

use rig::Rig;
use serde_json::Value;

use super::operator::{done, eager, items, operate, until};

fn highest(series: &Value) -> Option<f64> {
    series.as_array()?.iter().filter_map(Value::as_f64).reduce(f64::max)
}

#[tokio::test]
async fn every_figure_is_recorded_at_every_resolution() {
    let rig = Rig::start(&eager()).await;
    let has = |name: &'static str| move |it: &Value| highest(&it["cluster"][name]) > Some(0.0);
    until(&rig, "metric-history", has("process_memory_bytes")).await;
    rig.register("alice").await;
    let hour = until(&rig, "metric-history", has("requests_per_second")).await;
    assert_eq!((&hour["step_seconds"], &hour["cluster"]), (&30.into(), &hour["nodes"]["n1"]));
    let month = done(&rig, "GET metric-history?from=2000-01-01T00:00:00Z", Value::Null).await;
    for (history, steps) in [(hour, 121), (month, 730)] {
        let figures = history["cluster"].as_object().unwrap();
        assert_eq!(figures.len(), 14);
        for (name, series) in figures {
            assert_eq!(items(series).len(), steps, "{name}");
            let highest = highest(series).unwrap_or_else(|| panic!("{name} has no value"));
            let is_idle = ["errors", "sockets", "deliveries", "jobs", "replica"];
            assert!(highest > 0.0 || is_idle.iter().any(|it| name.starts_with(it)), "{name}");
            assert!(highest <= 1.0 || !name.ends_with("_ratio"), "{name}: {highest}");
        }
    }

    for range in ["to=2000-01-01T00:00:00Z", "from=3000-01-01T00:00:00Z&to=9999-01-01T00:00:00Z"] {
        let outside = done(&rig, &format!("GET metric-history?{range}"), Value::Null).await;
        assert!(items(&outside["cluster"]["sockets"]).is_empty(), "{range}");
    }
    for query in ["from=yesterday", "from=3000-01-01T00:00:00Z", "step=1"] {
        let answer = operate(&rig, &format!("GET metric-history?{query}"), Value::Null).await;
        assert_eq!(answer.code(), "invalid_input", "{query}");
    }
}
