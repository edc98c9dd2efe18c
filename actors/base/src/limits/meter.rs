//! Algorithms of rate limits, as pure functions of a state, a moment and a cost.
//!
//! [`QuotaMeter::ask`] decides, and [`QuotaMeter::spend`] takes units, whether they are there or not: then later requests pay
//! them back. Counters and nodes run the same code.
//!
//! | algorithm | state |
//! |---|---|
//! | token bucket, leaky bucket | the moment when all that was spent has flowed off (GCRA) |
//! | fixed window | units of this window |
//! | sliding counter | units of this window and of the one before |
//! | sliding log | units of each 128th of a window |
//! | parallel | requests that are served now |

use std::time::Duration;

use entity::{Time, data};

/// Longest window, in seconds: a month.
pub const WINDOW_SECONDS_MAX: u32 = 31 * 24 * 60 * 60;

/// Slots of a window in a sliding log. Bounds its size.
const SLOTS: u64 = 128;

const MICROS_PER_SECOND: u64 = 1_000_000;
const NANOS_PER_MICRO: u64 = 1_000;

/// The retry delay at a limit on parallel requests, whose duration is unknown.
const PARALLEL_PAUSE: Duration = Duration::from_secs(1);

/// How requests are counted.
#[data(json)]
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

/// The quota of a rule.
#[data(json)]
#[derive(Copy)]
pub struct Quota {
    /// How requests are counted.
    pub algorithm: Algorithm,
    /// Units in a window.
    pub limit: u32,
    /// Length of the window.
    pub window_seconds: u32,
    /// Tokens of a full token bucket; requests that a leaky bucket holds back.
    pub burst: u32,
}

/// The usage that still counts against a quota.
#[data(json)]
pub enum QuotaMeter {
    /// For token and leaky buckets: when the usage has fully drained, in nanoseconds since 1970.
    Bucket(u64),
    /// For fixed windows and sliding counters.
    Windows(FixedWindows),
    /// For a sliding log: at most 260 slots, ordered by number.
    Log(Vec<WindowSlot>),
    /// For parallel requests: the number in flight.
    Parallel(u64),
}

/// Units of two fixed windows.
#[data(json)]
#[derive(Copy, Default)]
pub struct FixedWindows {
    /// The number of the later window, counted from 1970.
    pub number: u64,
    /// Units spent in the later window.
    pub spent: u64,
    /// Units spent in the earlier window.
    pub before: u64,
}

/// Units of a 128th of a window.
#[data(json)]
#[derive(Copy)]
pub struct WindowSlot {
    /// The number of the slot, counted from 1970.
    pub number: u64,
    /// Units spent in the slot.
    pub spent: u64,
}

/// A decision about a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct RateLimitVerdict {
    pub is_allowed: bool,
    /// How long it is held back before it is served. Leaky buckets alone do that.
    pub delay: Duration,
    /// Units left after this request.
    pub remaining: u64,
    /// Time until all earlier usage has expired.
    pub reset: Duration,
    /// Time until the request would be admitted.
    pub retry_after: Duration,
}

impl Quota {
    /// Most units that can be available at once.
    pub fn capacity(&self) -> u64 {
        match self.algorithm {
            Algorithm::TokenBucket => self.burst.into(),
            // One is served while the others wait.
            Algorithm::LeakyBucket => u64::from(self.burst) + 1,
            Algorithm::FixedWindow
            | Algorithm::SlidingLog
            | Algorithm::SlidingCounter
            | Algorithm::Parallel => self.limit.into(),
        }
    }

    /// Clamps the quota to the limits of rules. Reports of nodes are not checked otherwise.
    #[must_use]
    pub fn bounded(self) -> Self {
        let window_seconds = self.window_seconds.clamp(1, WINDOW_SECONDS_MAX);
        Self { limit: self.limit.max(1), window_seconds, ..self }
    }

    pub fn window(&self) -> Duration {
        Duration::from_secs(self.window_seconds.into())
    }

    fn window_micros(&self) -> u64 {
        u64::from(self.window_seconds) * MICROS_PER_SECOND
    }

    /// How long a bucket takes for this many units, in nanoseconds.
    fn nanos(&self, units: u64) -> u64 {
        scaled(units, self.window_micros() * NANOS_PER_MICRO, self.limit.into())
    }
}

impl QuotaMeter {
    pub fn new(quota: &Quota) -> Self {
        match quota.algorithm {
            Algorithm::TokenBucket | Algorithm::LeakyBucket => Self::Bucket(0),
            Algorithm::FixedWindow | Algorithm::SlidingCounter => {
                Self::Windows(FixedWindows::default())
            }
            Algorithm::SlidingLog => Self::Log(Vec::new()),
            Algorithm::Parallel => Self::Parallel(0),
        }
    }

    /// Whether the meter is the variant for the quota's algorithm.
    pub fn fits(&self, quota: &Quota) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(&Self::new(quota))
    }

    /// Decides about a request of this many units. It counts once they are spent.
    pub fn ask(&self, quota: &Quota, now: Time, units: u64) -> RateLimitVerdict {
        let left = quota.capacity().saturating_sub(self.spent(quota, now));
        let is_allowed = left >= units;
        let delay = if quota.algorithm == Algorithm::LeakyBucket && is_allowed {
            self.reset(quota, now)
        } else {
            Duration::ZERO
        };
        RateLimitVerdict {
            is_allowed,
            delay,
            remaining: if is_allowed { left - units } else { 0 },
            reset: self.reset(quota, now),
            retry_after: if is_allowed { Duration::ZERO } else { self.wait(quota, now, units) },
        }
    }

    /// Charges units, even beyond the quota. `now` may be slightly earlier than in the last call.
    pub fn spend(&mut self, quota: &Quota, now: Time, units: u64) {
        if units == 0 {
            return;
        }
        match self {
            Self::Bucket(empty_at_nanos) => {
                let begin = (*empty_at_nanos).max(nanos(now));
                *empty_at_nanos = begin.saturating_add(quota.nanos(units));
            }
            Self::Windows(windows) => {
                *windows = windows.at(quota, now);
                let is_earlier = now.micros() / quota.window_micros() < windows.number;
                let window = if is_earlier { &mut windows.before } else { &mut windows.spent };
                *window = window.saturating_add(units);
            }
            Self::Log(slots) => {
                let number = now.micros() / slot_micros(quota);
                slots.retain(|it| counts(it, number));
                match slots.binary_search_by_key(&number, |it| it.number) {
                    Ok(at) => slots[at].spent = slots[at].spent.saturating_add(units),
                    Err(at) => slots.insert(at, WindowSlot { number, spent: units }),
                }
            }
            Self::Parallel(running) => *running = running.saturating_add(units),
        }
    }

    /// Units that count now, above the capacity if there were debts.
    fn spent(&self, quota: &Quota, now: Time) -> u64 {
        match self {
            Self::Bucket(empty_at_nanos) => {
                let window = quota.window_micros() * NANOS_PER_MICRO;
                // Rounds up: a fraction of a unit cannot be used.
                scaled_up(empty_at_nanos.saturating_sub(nanos(now)), quota.limit.into(), window)
            }
            Self::Windows(windows) => {
                let FixedWindows { spent, before, .. } = windows.at(quota, now);
                if quota.algorithm == Algorithm::FixedWindow {
                    return spent;
                }
                let window = quota.window_micros();
                spent + scaled_up(before, window - now.micros() % window, window)
            }
            Self::Log(slots) => {
                let number = now.micros() / slot_micros(quota);
                slots.iter().filter(|it| counts(it, number)).map(|it| it.spent).sum()
            }
            Self::Parallel(running) => *running,
        }
    }

    /// Time until all usage has expired.
    fn reset(&self, quota: &Quota, now: Time) -> Duration {
        let (window, into) = (quota.window_micros(), now.micros() % quota.window_micros());
        match self {
            Self::Bucket(empty_at_nanos) => {
                Duration::from_nanos(empty_at_nanos.saturating_sub(nanos(now)))
            }
            Self::Windows(windows) => {
                let FixedWindows { spent, before, .. } = windows.at(quota, now);
                let is_fixed = quota.algorithm == Algorithm::FixedWindow;
                let windows = if spent > 0 && !is_fixed { 2 } else { 1 };
                let is_over = spent == 0 && (is_fixed || before == 0);
                let left = if is_over { 0 } else { windows * window - into };
                Duration::from_micros(left)
            }
            Self::Log(slots) => {
                let last = slots.last().map_or(0, |it| end(it, quota));
                Duration::from_micros(last.saturating_sub(now.micros()))
            }
            Self::Parallel(0) => Duration::ZERO,
            Self::Parallel(_) => PARALLEL_PAUSE,
        }
    }

    /// Time until the missing units are available.
    fn wait(&self, quota: &Quota, now: Time, units: u64) -> Duration {
        // The usage that may remain by then.
        let room = quota.capacity().saturating_sub(units);
        match self {
            Self::Bucket(empty_at_nanos) => {
                let flowing = empty_at_nanos.saturating_sub(nanos(now));
                Duration::from_nanos(flowing.saturating_sub(quota.nanos(room)))
            }
            Self::Windows(windows) => {
                let FixedWindows { spent, before, .. } = windows.at(quota, now);
                let (window, into) = (quota.window_micros(), now.micros() % quota.window_micros());
                // The part of a window that has to pass until this many units of the one before it are left.
                let fades = |units: u64, to: u64| {
                    if units == 0 { 0 } else { window.saturating_sub(scaled(to, window, units)) }
                };
                let micros = if quota.algorithm == Algorithm::FixedWindow {
                    window - into
                } else if spent <= room {
                    fades(before, room - spent).saturating_sub(into)
                } else {
                    window - into + fades(spent, room)
                };
                Duration::from_micros(micros)
            }
            Self::Log(slots) => {
                let mut left = self.spent(quota, now);
                let ends = slots.iter().find(|it| {
                    left = left.saturating_sub(it.spent);
                    left <= room
                });
                let end = ends.map_or(0, |it| end(it, quota));
                Duration::from_micros(end.saturating_sub(now.micros()))
            }
            Self::Parallel(_) => PARALLEL_PAUSE,
        }
    }
}

impl FixedWindows {
    /// Advances the windows until the later one is that of `now`.
    fn at(self, quota: &Quota, now: Time) -> Self {
        let number = now.micros() / quota.window_micros();
        match number.saturating_sub(self.number) {
            0 => self,
            1 => Self { number, spent: 0, before: self.spent },
            _ => Self { number, spent: 0, before: 0 },
        }
    }
}

fn slot_micros(quota: &Quota) -> u64 {
    quota.window_micros() / SLOTS
}

/// Whether a slot is within the window that ends in another one.
fn counts(slot: &WindowSlot, number: u64) -> bool {
    slot.number.saturating_add(SLOTS) >= number
}

/// When a slot counts no more, in microseconds since 1970.
fn end(slot: &WindowSlot, quota: &Quota) -> u64 {
    (slot.number + SLOTS + 1) * slot_micros(quota)
}

fn nanos(time: Time) -> u64 {
    time.micros().saturating_mul(NANOS_PER_MICRO)
}

/// `number * by / of`, rounded down.
fn scaled(number: u64, by: u64, of: u64) -> u64 {
    u64::try_from(u128::from(number) * u128::from(by) / u128::from(of)).unwrap_or(u64::MAX)
}

/// `number * by / of`, rounded up.
fn scaled_up(number: u64, by: u64, of: u64) -> u64 {
    u64::try_from((u128::from(number) * u128::from(by)).div_ceil(u128::from(of)))
        .unwrap_or(u64::MAX)
}
