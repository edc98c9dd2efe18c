//! Classification of a visit: device, referrer, and bots.

use std::collections::BTreeMap;

use entity::data;

/// Most distinct hosts in one [`VisitCounts`]. Bounds the size of a second's batch of visits.
pub const HOSTS_MAX: usize = 100;

/// Longest name of a host, in bytes. Source: RFC 1035, 2.3.4.
const HOST_BYTES_MAX: usize = 253;

/// Substrings of the names of bots, in lower case.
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

/// The kind of a visitor's device.
#[data(json)]
#[derive(Copy)]
pub enum VisitorDevice {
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
#[data(json)]
pub struct LinkVisitor {
    pub device: VisitorDevice,
    /// The host of the referring page, at most 253 bytes; empty if unknown.
    pub referrer: String,
}

/// Visits, counted by device and by host.
#[data(json)]
#[derive(Default)]
pub struct VisitCounts {
    /// Of phones.
    pub phones: u64,
    /// Of tablets.
    pub tablets: u64,
    /// Of computers.
    pub computers: u64,
    /// Visits from other devices.
    pub others: u64,
    /// Of bots.
    pub bots: u64,
    /// By host, at most [`HOSTS_MAX`]; bots are not among them.
    pub referrers: Vec<(String, u64)>,
}

impl LinkVisitor {
    /// Reads the headers `User-Agent` and `Referer`.
    pub fn of(agent: Option<&str>, referrer: Option<&str>) -> Self {
        Self { device: VisitorDevice::of(agent.unwrap_or_default()), referrer: host(referrer) }
    }
}

impl VisitorDevice {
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

impl VisitCounts {
    pub fn of(visitor: &LinkVisitor) -> Self {
        let mut tally = Self::default();
        let count = match visitor.device {
            VisitorDevice::Phone => &mut tally.phones,
            VisitorDevice::Tablet => &mut tally.tablets,
            VisitorDevice::Computer => &mut tally.computers,
            VisitorDevice::Other => &mut tally.others,
            VisitorDevice::Bot => &mut tally.bots,
        };
        *count = 1;
        if visitor.device != VisitorDevice::Bot {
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
