//! Classification of a visit: device, referrer, and bots.

use std::collections::BTreeMap;

use entity::{Gather, data};

use crate::links::api::CountVisits;

/// Most hosts that one [`Tally`] tells apart. Bounds what a second of visits brings along.
pub const HOSTS_MAX: usize = 100;

/// Longest name of a host, in bytes. Source: RFC 1035, 2.3.4.
const HOST_BYTES_MAX: usize = 253;

/// What bots have in their names, in small letters.
const BOTS: [&str; 12] = [
    "bot",
    "crawl",
    "spider",
    "slurp",
    "preview",
    "facebookexternalhit",
    "embed",
    "curl",
    "wget",
    "python",
    "http-client",
    "headless",
];

/// What a visitor uses.
#[data]
#[derive(Copy)]
pub enum Device {
    /// A phone.
    Phone,
    /// A tablet.
    Tablet,
    /// A computer with a browser.
    Computer,
    /// Something else.
    Other,
    /// A program: it follows links on its own.
    Bot,
}

/// Who follows a link, as far as the request says.
#[data]
pub struct Visitor {
    /// With what.
    pub device: Device,
    /// From a page of which host, at most 253 bytes; empty if unknown.
    pub referrer: String,
}

/// Visits, counted by device and by host.
#[data]
#[derive(Default)]
pub struct Tally {
    /// Of phones.
    pub phones: u64,
    /// Of tablets.
    pub tablets: u64,
    /// Of computers.
    pub computers: u64,
    /// Of other things.
    pub others: u64,
    /// Of bots.
    pub bots: u64,
    /// By host, at most [`HOSTS_MAX`]; bots are not among them.
    pub referrers: Vec<(String, u64)>,
}

impl Visitor {
    /// Reads the headers `User-Agent` and `Referer`.
    pub fn of(agent: Option<&str>, referrer: Option<&str>) -> Self {
        Self { device: Device::of(agent.unwrap_or_default()), referrer: host(referrer) }
    }
}

impl Device {
    fn of(agent: &str) -> Self {
        let agent = agent.to_ascii_lowercase();
        let has = |words: &[&str]| words.iter().any(|it| agent.contains(it));
        // Browsers always send a user agent.
        if agent.is_empty() || has(&BOTS) {
            Self::Bot
        } else if has(&["ipad", "tablet"]) || has(&["android"]) && !has(&["mobile"]) {
            Self::Tablet
        } else if has(&["mobi", "iphone"]) {
            Self::Phone
        } else if has(&["windows", "macintosh", "linux", "x11", "cros"]) {
            Self::Computer
        } else {
            Self::Other
        }
    }
}

/// The host of an address, without a leading `www.`.
fn host(referrer: Option<&str>) -> String {
    let rest = referrer.and_then(|it| it.split_once("://")).map_or("", |it| it.1);
    let host = rest.split(['/', '?', '#', ':']).next().unwrap_or_default().to_ascii_lowercase();
    let host = host.strip_prefix("www.").unwrap_or(&host);
    let is_host = host.len() <= HOST_BYTES_MAX && host.bytes().all(|it| it.is_ascii_graphic());
    if is_host { host.to_owned() } else { String::new() }
}

impl Tally {
    /// One visit.
    pub fn of(visitor: &Visitor) -> Self {
        let mut tally = Self::default();
        let count = match visitor.device {
            Device::Phone => &mut tally.phones,
            Device::Tablet => &mut tally.tablets,
            Device::Computer => &mut tally.computers,
            Device::Other => &mut tally.others,
            Device::Bot => &mut tally.bots,
        };
        *count = 1;
        if visitor.device != Device::Bot {
            tally.referrers.push((visitor.referrer.clone(), 1));
        }
        tally
    }

    /// All but those of bots.
    pub fn visits(&self) -> u64 {
        self.phones + self.tablets + self.computers + self.others
    }

    /// Adds other visits. Hosts for which there is no room are counted as unknown.
    pub fn add(&mut self, other: Self) {
        let Self { phones, tablets, computers, others, bots, referrers } = other;
        self.phones += phones;
        self.tablets += tablets;
        self.computers += computers;
        self.others += others;
        self.bots += bots;
        let mut known: BTreeMap<_, _> = std::mem::take(&mut self.referrers).into_iter().collect();
        for (host, count) in referrers {
            let has_room = known.len() < HOSTS_MAX - 1 || known.contains_key(&host);
            *known.entry(if has_room { host } else { String::new() }).or_default() += count;
        }
        self.referrers = known.into_iter().collect();
    }
}

impl Gather for CountVisits {
    fn gather(&mut self, other: Self) {
        self.tally.add(other.tally);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn visitors_are_told_apart() {
        let phone =
            "Mozilla/5.0 (iPhone; CPU iPhone OS 17_0 like Mac OS X) Mobile/15E148 Safari/604.1";
        let cases = [
            (phone, Device::Phone),
            (
                "Mozilla/5.0 (Linux; Android 14; Pixel 8) Chrome/120 Mobile Safari/537.36",
                Device::Phone,
            ),
            ("Mozilla/5.0 (Linux; Android 14; SM-X900) Chrome/120 Safari/537.36", Device::Tablet),
            ("Mozilla/5.0 (iPad; CPU OS 17_0 like Mac OS X)", Device::Tablet),
            ("Mozilla/5.0 (Windows NT 10.0; Win64; x64) Firefox/121.0", Device::Computer),
            (
                "Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)",
                Device::Bot,
            ),
            ("curl/8.5.0", Device::Bot),
            ("", Device::Bot),
            ("SmartTV/1.0", Device::Other),
        ];
        for (agent, expected) in cases {
            assert_eq!(Visitor::of(Some(agent), None).device, expected, "{agent}");
        }
    }

    #[test]
    fn referrers_are_hosts() {
        let cases = [
            (None, ""),
            (Some("https://www.Example.org/a?b"), "example.org"),
            (Some("https://a.b:8443/c"), "a.b"),
            (Some("android-app://com.example/"), "com.example"),
            (Some("about:blank"), ""),
            (Some("https://a b/"), ""),
        ];
        for (referrer, expected) in cases {
            assert_eq!(Visitor::of(None, referrer).referrer, expected, "{referrer:?}");
        }
    }

    #[test]
    fn tallies_add_up_within_their_bounds() {
        let mut tally = Tally::default();
        for number in 0..1_000 {
            let visitor = Visitor { device: Device::Phone, referrer: number.to_string() };
            tally.add(Tally::of(&visitor));
        }
        tally.add(Tally::of(&Visitor { device: Device::Bot, referrer: "b".into() }));
        assert_eq!((tally.visits(), tally.bots, tally.referrers.len()), (1_000, 1, HOSTS_MAX));
        assert_eq!(tally.referrers.iter().map(|it| it.1).sum::<u64>(), 1_000);
    }
}
