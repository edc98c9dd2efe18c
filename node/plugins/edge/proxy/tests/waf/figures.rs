//! Measures false positives and CPU time on harmless texts, each posted as JSON.
//!
//! `ROOST_TEST_CRS` names the rule folder. `ROOST_TEST_TEXTS` names a file with a text on each line, or in the first
//! column of a CSV file with a header. Run `cargo test -p proxy --test waf figures -- --ignored --nocapture`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use proxy::waf::WafExemptions;
use rustix::time::{ClockId, clock_gettime};

use crate::oracle::{self, Verdict};
use crate::sample::{Sample, TextLocation, rules};

/// Most texts that are measured, spread evenly over the file.
const TEXTS_MAX: usize = 1000;

#[test]
#[ignore = "a measurement, on texts that are not in the repository"]
fn false_positives_and_cpu_time() {
    let Some(file) = testkit::tool("ROOST_TEST_TEXTS") else { return };
    let start = cpu_seconds();
    let Some((rules, folder)) = rules() else { return };
    eprintln!("{} rules loaded in {:.2} CPU seconds", rules.count(), cpu_seconds() - start);
    let texts = read(Path::new(&file));
    let texts = texts.iter().step_by((texts.len() / TEXTS_MAX).max(1)).take(TEXTS_MAX);
    let samples: Vec<_> = texts.map(|text| Sample::with(text, TextLocation::Json)).collect();

    for (label, free_text) in [("waf", &[][..]), ("waf with free_text", &["body".to_owned()])] {
        let measure = |sample: &Sample| {
            let start = cpu_seconds();
            let proxy::waf::RuleSetFinding { is_attack, rules } =
                sample.inspect(&rules, &WafExemptions { free_text, rules_off: &[] });
            Verdict { is_attack, rules, cpu_seconds: cpu_seconds() - start }
        };
        report(label, &samples.iter().map(measure).collect::<Vec<_>>());
    }
    if let Some(verdicts) = oracle::verdicts(&folder, &samples) {
        report("libmodsecurity", &verdicts);
    }
}

fn read(file: &Path) -> Vec<String> {
    let text = fs::read_to_string(file).expect("the file is readable");
    if file.extension().is_none_or(|it| it != "csv") {
        return text.lines().map(String::from).collect();
    }
    let records = csv::Reader::from_reader(text.as_bytes()).into_records();
    records.map(|it| it.expect("the file is CSV")[0].to_owned()).collect()
}

fn report(label: &str, verdicts: &[Verdict]) {
    let blocked: Vec<_> = verdicts.iter().filter(|it| it.is_attack).collect();
    let mut by_rule = BTreeMap::<u32, u32>::new();
    for rule in blocked.iter().flat_map(|it| &it.rules) {
        *by_rule.entry(*rule).or_default() += 1;
    }
    let total = u32::try_from(verdicts.len()).expect("the texts are few");
    let mean = verdicts.iter().map(|it| it.cpu_seconds).sum::<f64>() / f64::from(total);
    eprintln!(
        "{label}: {} of {total} blocked, {:.1} ms of CPU each, by rule {by_rule:?}",
        blocked.len(),
        mean * 1e3
    );
}

fn cpu_seconds() -> f64 {
    let time = Duration::try_from(clock_gettime(ClockId::ThreadCPUTime));
    time.expect("CPU time is not negative").as_secs_f64()
}
