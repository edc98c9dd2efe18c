//! The Robots Exclusion Protocol (RFC 9309), with `Crawl-delay` and `Sitemap`.
//!
//! The crate `texting_robots` is not used: it takes `%ea` and `%EA` for different, refuses a whole file for one long rule,
//! and does not give out its rules, which the crawler stores.

use std::str::from_utf8;
use std::time::Duration;

use crate::urls::{escape, normalize, split};

/// Our product token.
pub(crate) const AGENT: &str = "roost";

/// Bytes of a file that are read. Source: RFC 9309, 2.5.
const FILE_BYTES_MAX: usize = 500 << 10;

/// Bytes of rules that are kept, so that the compact form is read whole. Percent-encoding makes rules longer.
const RULES_BYTES_MAX: usize = FILE_BYTES_MAX - 64;

/// Longer delays are shortened to this, so that callers can add them to a time.
const DELAY_MAX: Duration = Duration::from_hours(24);

/// The rules of a robots.txt for the agent `roost`.
#[derive(Clone, Debug, Default)]
pub struct Robots {
    group: RobotsGroup,
    sitemaps: Vec<String>,
}

#[derive(Clone, Debug, Default)]
struct RobotsGroup {
    rules: Vec<RobotsRule>,
    rules_bytes: usize,
    delay: Option<Duration>,
}

#[derive(Clone, Debug)]
struct RobotsRule {
    pattern: String,
    is_allowed: bool,
}

impl Robots {
    /// Reads the whole lines within the first 500 KiB, and skips those that are invalid.
    pub fn parse(file: &[u8]) -> Self {
        let (mut ours, mut general, mut sitemaps) = (None, RobotsGroup::default(), Vec::new());
        let (mut is_ours, mut is_general, mut has_rules) = (false, false, false);
        for (key, value) in records(file) {
            let text = from_utf8(value).unwrap_or_default();
            match key.as_slice() {
                b"user-agent" => {
                    if has_rules {
                        (is_ours, is_general, has_rules) = (false, false, false);
                    }
                    let mut tokens =
                        text.split(|it: char| !it.is_alphanumeric() && !"-_*".contains(it));
                    let token = tokens.next().unwrap_or_default();
                    is_ours |= token.eq_ignore_ascii_case(AGENT);
                    is_general |= token == "*";
                }
                b"allow" | b"disallow" => has_rules = true,
                b"sitemap" => sitemaps.extend(normalize(text, None)),
                _ => {}
            }
            if is_ours {
                ours.get_or_insert_with(RobotsGroup::default).add(&key, value);
            } else if is_general {
                general.add(&key, value);
            }
        }
        Self { group: ours.unwrap_or(general), sitemaps }
    }

    /// Decides on an absolute URL in normal form. The longest rule wins, and `Allow` wins a tie.
    pub fn allows(&self, url: &str) -> bool {
        let target = &url[split(url).0.len()..];
        let slash = if target.starts_with('/') { "" } else { "/" };
        let target = format!("{slash}{}", literal(target.as_bytes()).replace('*', "%2A"));
        let rules = self.group.rules.iter().filter(|it| it.matches(&target));
        let winner = rules.max_by_key(|it| (it.pattern.len(), it.is_allowed));
        target == "/robots.txt" || winner.is_none_or(|it| it.is_allowed)
    }

    /// Returns the `Crawl-delay`, at most a day. There is none unless it is a number that is not negative.
    pub fn delay(&self) -> Option<Duration> {
        self.group.delay
    }

    /// Returns the absolute URLs of sitemaps, normalised.
    pub fn sitemaps(&self) -> &[String] {
        &self.sitemaps
    }

    /// Writes a robots.txt of at most 500 KiB with the same verdicts and delay, and without sitemaps.
    pub fn compact(&self) -> String {
        let delay = self.delay().map(|it| format!("Crawl-delay:{}\n", it.as_secs_f64()));
        let rules = self.group.rules.iter().map(RobotsRule::line);
        ["User-agent:*\n".to_owned()].into_iter().chain(delay).chain(rules).collect()
    }
}

impl RobotsGroup {
    fn add(&mut self, key: &[u8], value: &[u8]) {
        match key {
            b"allow" | b"disallow" if matches!(value.first(), Some(b'/' | b'*')) => {
                let pattern =
                    value.strip_suffix(b"$").map_or_else(|| literal(value), |it| literal(it) + "$");
                let rule = RobotsRule { pattern, is_allowed: key == b"allow" };
                self.rules_bytes += rule.line().len();
                if self.rules_bytes <= RULES_BYTES_MAX {
                    self.rules.push(rule);
                }
            }
            b"crawl-delay" => {
                let seconds = from_utf8(value).ok().and_then(|it| it.parse().ok());
                let delay = seconds.and_then(|it| Duration::try_from_secs_f64(it).ok());
                self.delay = self.delay.max(delay.map(|it| it.min(DELAY_MAX)));
            }
            _ => {}
        }
    }
}

impl RobotsRule {
    /// Matches without backtracking: the earliest match of each piece leaves the most for the next.
    fn matches(&self, target: &str) -> bool {
        let anchored = self.pattern.strip_suffix('$');
        let mut pieces = anchored.unwrap_or(&self.pattern).split('*');
        let Some(rest) = pieces.next().and_then(|it| target.strip_prefix(it)) else { return false };
        let rest = match anchored.map(|_| pieces.next_back()) {
            None => Some(rest),
            Some(None) => return rest.is_empty(),
            Some(Some(last)) => rest.strip_suffix(last),
        };
        rest.and_then(|it| pieces.try_fold(it, |rest, piece| Some(rest.split_once(piece)?.1)))
            .is_some()
    }

    fn line(&self) -> String {
        format!("{}:{}\n", if self.is_allowed { "Allow" } else { "Disallow" }, self.pattern)
    }
}

/// Returns the key, in lower case, and the value of each line.
fn records(file: &[u8]) -> impl Iterator<Item = (Vec<u8>, &[u8])> {
    let start = &file[..file.len().min(FILE_BYTES_MAX)];
    let start = start.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(start);
    let mut lines = start.split(|it| b"\r\n".contains(it));
    if file.len() > FILE_BYTES_MAX {
        // A truncated rule would match more than it should.
        lines.next_back();
    }
    lines.filter_map(|line| {
        let mut parts = line.split(|it| *it == b'#').next()?.splitn(2, |it| *it == b':');
        Some((parts.next()?.trim_ascii().to_ascii_lowercase(), parts.next()?.trim_ascii()))
    })
}

/// Spells rules and URLs alike: `$` is special in a rule, and `'` is encoded in a query.
fn literal(bytes: &[u8]) -> String {
    escape(bytes).replace('$', "%24").replace('\'', "%27")
}

/// The robots directives of headers and `meta` elements that apply to us.
#[derive(Default)]
pub(crate) struct RobotsDirectives {
    pub(crate) is_noindex: bool,
    pub(crate) is_nofollow: bool,
}

impl RobotsDirectives {
    /// Adds a list of directives. A prefix `agent:` holds until the next one.
    pub(crate) fn add(&mut self, list: &str) {
        let mut applies = true;
        for mut item in list.to_ascii_lowercase().split(',').map(str::trim) {
            if let Some((name, rest)) = item.split_once(':')
                && !(name.starts_with("max-")
                    || name == "unavailable_after"
                    || name.trim().contains(' '))
            {
                (applies, item) = (name.trim() == AGENT, rest);
            }
            for word in item.split([' ', ';']).filter(|_| applies) {
                self.is_noindex |= word == "noindex" || item.trim() == "none";
                self.is_nofollow |= word == "nofollow" || item.trim() == "none";
            }
        }
    }
}
