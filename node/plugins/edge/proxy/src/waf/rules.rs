//! A loaded rule set, and its verdict on a request.

use std::net::Ipv4Addr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::{fs, io};

use http::header::{HOST, HeaderMap, HeaderValue};
use zentinel_modsec::CompiledRuleset;
use zentinel_modsec::engine::phase::Phase;
use zentinel_modsec::engine::ruleset::CompiledRule;
use zentinel_modsec::parser::Parser;

use crate::waf::compatibility;
use crate::waf::evaluation::RuleEvaluation;
use crate::waf::request::{Exceptions, Request};

/// Where the setup file is, in order of preference. Debian keeps it apart from `/usr/share/modsecurity-crs`.
const SETUP_PATHS: [&str; 3] =
    ["crs-setup.conf", "crs-setup.conf.example", "../../../etc/modsecurity/crs/crs-setup.conf"];

/// The prefixes of the files with response rules. They are not needed, and the engine cannot parse those of 3.3.
const RESPONSE_FILES: [&str; 2] = ["RESPONSE-95", "RESPONSE-98"];

/// The rule of `defaults.conf` for requests that cannot be parsed.
const UNPARSABLE: u32 = 200_002;

/// Cross-site scripting and SQL injection, which every working rule set detects.
const TEXTBOOK_ATTACK: &str = "/?a=%3Cscript%3Ealert(1)%3C/script%3E&b=1+UNION+SELECT+a+FROM+b--";

/// The request rules of a Core Rule Set, compiled.
pub struct Rules {
    markers: CompiledRuleset,
    phases: [(Phase, Vec<CompiledRule>); 2],
}

/// The verdict on a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuleSetFinding {
    /// Whether the anomaly score reached the threshold, or the request could not be parsed.
    pub is_attack: bool,
    /// The ids of the detection rules that matched, sorted. A request that cannot be parsed has 200002.
    pub rules: Vec<u32>,
}

/// Why a folder is no usable rule set.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The subfolder `rules` cannot be listed.
    #[error("cannot read the WAF rules in {0}: {1}")]
    Unreadable(PathBuf, io::Error),
    /// The subfolder `rules` has no rule files.
    #[error("there are no WAF rules (*.conf) in {0}")]
    NoRules(PathBuf),
    /// The setup file is missing.
    #[error("there is neither crs-setup.conf nor crs-setup.conf.example in {0}")]
    NoSetup(PathBuf),
    /// A file cannot be read, parsed or compiled.
    #[error("the WAF rules are invalid: {0}")]
    Invalid(Box<dyn std::error::Error + Send + Sync>),
    /// The self-test with an attack failed.
    #[error("the WAF rules in {0} do not detect a textbook attack")]
    MissesAttack(PathBuf),
    /// The self-test with a harmless request failed.
    #[error("the WAF rules in {0} block a plain GET request")]
    BlocksEverything(PathBuf),
}

impl Rules {
    /// Loads a folder as CRS 3.3 or 4 is distributed, compiles every pattern, and tests the result. Blocks.
    ///
    /// A rule whose pattern needs backtracking is logged and never matches.
    ///
    /// # Errors
    ///
    /// If files are missing or invalid, or the self-test fails.
    pub fn load(folder: &Path) -> Result<Self, LoadError> {
        let files = rule_files(&folder.join("rules"))?;
        let setup = SETUP_PATHS.iter().map(|it| folder.join(it)).find(|it| it.is_file());
        let setup = setup.ok_or_else(|| LoadError::NoSetup(folder.to_owned()))?;
        let rules = Self::compile(&setup, &files).map_err(|it| LoadError::Invalid(it.into()))?;

        if !rules.blocks(TEXTBOOK_ATTACK) {
            return Err(LoadError::MissesAttack(folder.to_owned()));
        }
        if rules.blocks("/") {
            return Err(LoadError::BlocksEverything(folder.to_owned()));
        }
        Ok(rules)
    }

    /// Returns the number of request rules. A chain counts once.
    pub fn count(&self) -> usize {
        self.phases.iter().flat_map(|(_, rules)| rules).filter(|it| !it.is_chain).count()
    }

    /// Evaluates the rules on a request. It only uses the CPU, and never panics.
    pub fn inspect(&self, request: &Request<'_>, exceptions: &Exceptions<'_>) -> RuleSetFinding {
        // The engine's parsers and decoders get hostile input, and a failure of theirs must not be a pass.
        let finding = catch_unwind(AssertUnwindSafe(|| {
            let variables = request.variables(exceptions.free_text);
            let mut evaluation = RuleEvaluation::new(&variables, exceptions.rules_off);
            for (phase, rules) in &self.phases {
                evaluation.run(rules, |marker| self.markers.marker(marker, *phase));
            }
            evaluation.finish()
        }));
        finding.unwrap_or_else(|_| RuleSetFinding { is_attack: true, rules: vec![UNPARSABLE] })
    }

    fn compile(setup: &Path, files: &[PathBuf]) -> zentinel_modsec::Result<Self> {
        let mut parser = Parser::new();
        parser.parse_file(setup)?;
        parser.parse(include_str!("defaults.conf"))?;
        files.iter().try_for_each(|file| parser.parse_file(file))?;
        // The engine would report the patterns that `adapt` repairs as rules that never match.
        let compile = || CompiledRuleset::compile(parser.into_directives());
        let markers =
            tracing::subscriber::with_default(tracing::subscriber::NoSubscriber::new(), compile)?;
        let phases = [Phase::RequestHeaders, Phase::RequestBody].map(|phase| {
            (phase, markers.rules_for_phase(phase).iter().map(compatibility::adapt).collect())
        });
        Ok(Self { markers, phases })
    }

    fn blocks(&self, target: &str) -> bool {
        let headers = &HeaderMap::from_iter([(HOST, HeaderValue::from_static("example.com"))]);
        let client = Ipv4Addr::new(192, 0, 2, 1).into();
        let request =
            Request { client, method: "GET", target, version: "HTTP/1.1", headers, body: None };
        self.inspect(&request, &Exceptions::default()).is_attack
    }
}

/// Lists the rule files in load order.
fn rule_files(folder: &Path) -> Result<Vec<PathBuf>, LoadError> {
    let mut files: Vec<PathBuf> = fs::read_dir(folder)
        .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect())
        .map_err(|error| LoadError::Unreadable(folder.to_owned(), error))?;
    files.retain(|file| file.extension().is_some_and(|it| it == "conf"));
    files.retain(|file| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        !RESPONSE_FILES.iter().any(|it| name.starts_with(it))
    });
    files.sort();
    if files.is_empty() {
        return Err(LoadError::NoRules(folder.to_owned()));
    }
    Ok(files)
}
