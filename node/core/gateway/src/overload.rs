//! Overload detection: distinguishes sustained overload from a burst, by the behaviour of the scheduler's queue in each
//! epoch.

/// The number of requests in an epoch that counts as a sign of overload.
const REQUESTS_MIN: usize = 32;

/// The queue has to grow in this many consecutive epochs. A burst ends sooner, and clients that wait for their
/// responses keep its length constant.
const EPOCHS_MIN: u32 = 4;

/// Most requests that leave the queue for each one that is served.
const TURNOVER_MAX: usize = 4;

/// The counts of the current epoch, and what is known of those before.
#[derive(Default)]
pub(crate) struct Overload {
    /// Requests that have joined the queue.
    pub(crate) queued: usize,
    /// Requests that have begun after a wait.
    pub(crate) served: usize,
    /// Requests that were refused at once, or abandoned by their clients after a long wait. Many of them signal an
    /// overload immediately.
    pub(crate) in_vain: usize,
    served_before: usize,
    bad_epochs: u32,
}

impl Overload {
    pub(crate) fn is_on(&self) -> bool {
        self.bad_epochs >= EPOCHS_MIN || self.in_vain >= REQUESTS_MIN
    }

    /// Whether a request behind `ahead` others is refused at once, because it would wait for a third of an epoch. A
    /// late refusal costs more, and a client that gives up first opens a new connection.
    pub(crate) fn refuses(&mut self, ahead: usize) -> bool {
        let is_refused = self.is_on() && ahead > REQUESTS_MIN.max(self.served_before / 3);
        self.in_vain += usize::from(is_refused);
        is_refused
    }

    /// The least wait before a refusal, in a queue of this length. It paces clients that retry at once.
    pub(crate) fn epochs_to_hold(&self, length: usize) -> u32 {
        let leaving = TURNOVER_MAX * REQUESTS_MIN.max(self.served_before);
        u32::try_from(length / leaving).unwrap_or(u32::MAX)
    }

    pub(crate) fn begin_epoch(&mut self) {
        let bad_epochs = if self.in_vain >= REQUESTS_MIN {
            EPOCHS_MIN
        } else if self.queued >= self.served + REQUESTS_MIN {
            self.bad_epochs.saturating_add(1)
        } else {
            0
        };
        *self = Self { served_before: self.served, bad_epochs, ..Self::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overload_begins_after_lasting_growth_and_ends_with_the_refusals() {
        let mut overload = Overload::default();
        for _ in 0..EPOCHS_MIN {
            assert!(!overload.refuses(10_000));
            (overload.queued, overload.served) = (900, 300);
            overload.begin_epoch();
        }
        assert_eq!([900, 6_000].map(|it| overload.epochs_to_hold(it)), [0, 5]);
        assert!(!overload.refuses(100) && (0..600).all(|_| overload.refuses(101)));
        overload.begin_epoch();
        assert!(overload.is_on());
        overload.begin_epoch();
        assert!(!overload.is_on());
    }
}
