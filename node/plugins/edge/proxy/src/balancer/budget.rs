//! Retry budget: retries add at most a fifth to the load of servers that fail.

/// Requests that earn one retry.
const REQUESTS_PER_RETRY: u32 = 5;

/// Retries that a new budget has.
const RETRIES_AT_FIRST: u32 = 100;

/// Most retries that are saved up: enough for the requests in flight to a server that dies.
const RETRIES_MAX: u32 = 1_000;

/// The retries that are left.
#[derive(Debug)]
pub struct RetryBudget {
    requests: u32,
}

impl Default for RetryBudget {
    fn default() -> Self {
        Self { requests: RETRIES_AT_FIRST * REQUESTS_PER_RETRY }
    }
}

impl RetryBudget {
    /// Counts a request.
    pub fn deposit(&mut self) {
        self.requests = (self.requests + 1).min(RETRIES_MAX * REQUESTS_PER_RETRY);
    }

    /// Takes a retry, if one is left.
    pub fn withdraw(&mut self) -> bool {
        self.requests
            .checked_sub(REQUESTS_PER_RETRY)
            .inspect(|left| self.requests = *left)
            .is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_earn_retries_up_to_a_bound() {
        for (requests, retries) in [(0, 100), (54, 110), (100_000, 1_000)] {
            let mut budget = RetryBudget::default();
            (0..requests).for_each(|_| budget.deposit());
            assert_eq!((0..2_000).filter(|_| budget.withdraw()).count(), retries);
        }
    }
}
