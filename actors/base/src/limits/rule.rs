//! Rule of a rate limit: its fields, and which values they may have.

use std::fmt;
use std::str::FromStr;

use entity::{Key, data};

use crate::limits::api::SetLimitError;
use crate::limits::meter::Quota;
use crate::limits::network::Network;
use crate::limits::pattern::RoutePattern;
use crate::text::text;

/// Longest name of a rule, in characters: clients see it in headers.
pub const NAME_CHARS_MAX: usize = 63;

/// Most units for each second of a window. A counter tells nanoseconds apart.
pub const RATE_MAX: u32 = 1_000_000;

/// Longest window, in seconds: a month.
pub const WINDOW_SECONDS_MAX: u32 = 31 * 24 * 60 * 60;

/// Longest time that a leaky bucket holds a request back, in seconds: shorter than clients wait.
pub const QUEUE_SECONDS_MAX: u32 = 5;

/// Most items of each list of a rule. Bounds what deciding costs.
pub const LIST_ITEMS_MAX: usize = 32;

/// Sets a rule: it holds on all nodes within two seconds, instead of one of the settings with the same name.
#[data]
pub struct SetLimit {
    /// 1 to 63 characters of a-z, 0-9, `_` and `-`. Clients see it in the headers of responses.
    pub name: LimitName,
    /// How requests are counted: `token_bucket` when not given.
    #[serde(default)]
    pub algorithm: Algorithm,
    /// How many units are allowed in a window, or at the same time.
    pub limit: u32,
    /// Length of the window: one minute when not given.
    #[serde(default = "minute")]
    pub window_seconds: u32,
    /// Of a token bucket: units that can be used at once, `limit` when not given. Of a leaky bucket: requests that
    /// wait for their turn, none when not given.
    pub burst: Option<u32>,
    /// The attributes by which requests are grouped; each combination has a counter of its own. Without any there is one for all. At
    /// most [`LIST_ITEMS_MAX`].
    #[serde(default)]
    pub by: Vec<Part>,
    /// Which routes are counted, such as `POST /v2/posts` or `/v2/me/*`: all when not given. At most
    /// [`LIST_ITEMS_MAX`].
    #[serde(default)]
    pub routes: Vec<RoutePattern>,
    /// Routes that cost more than one unit. The first one that fits counts. At most [`LIST_ITEMS_MAX`].
    #[serde(default)]
    pub costs: Vec<RouteCost>,
    /// Networks whose requests are not counted, such as `10.0.0.0/8`. At most [`LIST_ITEMS_MAX`].
    #[serde(default)]
    pub exempt: Vec<Network>,
    /// Whether the rule holds: `enforce` when not given.
    #[serde(default)]
    pub mode: Mode,
}

fn minute() -> u32 {
    60
}

/// How requests are counted.
#[data]
#[derive(Copy, Default)]
pub enum Algorithm {
    /// A bucket of `burst` tokens that fills up at an even rate. Each unit takes one.
    #[default]
    TokenBucket,
    /// Requests are held back until they come at an even rate. `burst` of them wait, others are refused.
    LeakyBucket,
    /// Units of each window, which begins anew.
    FixedWindow,
    /// Units of the window that ends now, to 1/128 of it.
    SlidingLog,
    /// Units of the window that ends now, estimated from two fixed windows.
    SlidingCounter,
    /// Requests that are served at the same time.
    Parallel,
}

/// An attribute by which requests are grouped.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub enum Part {
    /// The client's IP address; of IPv6 the /64 network.
    Address,
    /// The account that asks. Requests without one are not counted.
    Account,
    /// The token. Requests without one are not counted.
    Token,
    /// The route.
    Route,
    /// The field `handle` of the request, as for log-ins. Requests without one are not counted.
    Handle,
}

/// Whether a rule holds.
#[data]
#[derive(Copy, Default)]
pub enum Mode {
    /// Requests above the limit are refused.
    #[default]
    Enforce,
    /// They pass, and are counted as refused.
    DryRun,
    /// Nothing is counted.
    Off,
}

/// The cost of a request to a route.
#[data]
pub struct RouteCost {
    /// The route, such as `POST /v2/me/links`.
    pub route: RoutePattern,
    /// Units of each request.
    pub units: u32,
}

/// Names a rule: 1 to 63 characters of a-z, 0-9, `_` and `-`.
#[data]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("pattern" = "^[a-z0-9_-]{1,63}$", "examples" = ["logins"]))]
pub struct LimitName(String);

/// The text names no rule.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoLimitName;

impl fmt::Display for NoLimitName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "expected the name of a rule: 1 to {NAME_CHARS_MAX} characters of a-z, 0-9, _ and -"
        )
    }
}

impl std::error::Error for NoLimitName {}

impl FromStr for LimitName {
    type Err = NoLimitName;

    fn from_str(text: &str) -> Result<Self, NoLimitName> {
        Some(Self(text.to_owned())).filter(Self::is_valid).ok_or(NoLimitName)
    }
}

impl fmt::Display for LimitName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(LimitName);

impl Key for LimitName {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        // Names are checked where people write them.
        String::decode(from).map(Self)
    }
}

impl LimitName {
    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn is_valid(&self) -> bool {
        let is_allowed = |it: u8| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-');
        (1..=NAME_CHARS_MAX).contains(&self.0.len()) && self.0.bytes().all(is_allowed)
    }
}

impl SetLimit {
    /// The quota of the rule, as the algorithms need it.
    pub fn quota(&self) -> Quota {
        let burst = match self.algorithm {
            Algorithm::TokenBucket => self.burst.unwrap_or(self.limit),
            Algorithm::LeakyBucket => self.burst.unwrap_or_default(),
            Algorithm::FixedWindow
            | Algorithm::SlidingLog
            | Algorithm::SlidingCounter
            | Algorithm::Parallel => 0,
        };
        let Self { algorithm, limit, window_seconds, .. } = *self;
        Quota { algorithm, limit, window_seconds, burst }
    }

    /// The cost of a request.
    pub fn units(&self, method: &str, path: &str) -> u32 {
        self.costs.iter().find(|it| it.route.fits(method, path)).map_or(1, |it| it.units)
    }

    /// Whether requests to a route are counted.
    pub fn concerns(&self, method: &str, path: &str) -> bool {
        self.routes.is_empty() || self.routes.iter().any(|it| it.fits(method, path))
    }

    /// Looks at the values of all fields.
    pub fn check(&self) -> Result<(), SetLimitError> {
        let Self { limit, window_seconds: seconds, .. } = *self;
        if !(1..=WINDOW_SECONDS_MAX).contains(&seconds) {
            return Err(SetLimitError::Window { seconds });
        }
        if limit == 0 || u64::from(limit) > u64::from(RATE_MAX) * u64::from(seconds) {
            return Err(SetLimitError::Amount { limit });
        }
        self.check_burst()?;
        let capacity = self.quota().capacity();
        let costs = self.costs.iter().map(|it| it.units);
        if let Some(units) = costs.clone().find(|it| !(1..=capacity).contains(&u64::from(*it))) {
            return Err(SetLimitError::Cost { units });
        }
        let counts = [self.by.len(), self.routes.len(), self.costs.len(), self.exempt.len()];
        match counts.into_iter().find(|it| *it > LIST_ITEMS_MAX) {
            Some(count) => Err(SetLimitError::Items { count: count as u64 }),
            None => Ok(()),
        }
    }

    fn check_burst(&self) -> Result<(), SetLimitError> {
        let Some(burst) = self.burst else { return Ok(()) };
        match self.algorithm {
            Algorithm::TokenBucket if burst > 0 => Ok(()),
            Algorithm::LeakyBucket => {
                let queue = u64::from(burst) * u64::from(self.window_seconds);
                let seconds = queue.div_ceil(self.limit.into());
                if seconds > QUEUE_SECONDS_MAX.into() {
                    let seconds = u32::try_from(seconds).unwrap_or(u32::MAX);
                    return Err(SetLimitError::Queue { seconds });
                }
                Ok(())
            }
            Algorithm::TokenBucket
            | Algorithm::FixedWindow
            | Algorithm::SlidingLog
            | Algorithm::SlidingCounter
            | Algorithm::Parallel => Err(SetLimitError::Burst { burst }),
        }
    }
}
