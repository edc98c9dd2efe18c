//! Backoff for providers that request it, or that refuse our settings.

use std::collections::BTreeMap;
use std::time::Duration;

use tasks::Shared;
use tokio::time::Instant;

use crate::message::SendFailure;

/// Most services that are remembered: users choose those of Web Push.
const SERVICES_MAX: usize = 1_000;

/// Back-off for a service that refuses our settings.
pub(crate) const PAUSE: Duration = Duration::from_mins(5);

/// Until when services get nothing, by their names.
#[derive(Debug, Default)]
pub(crate) struct ProviderBackoffs(Shared<BTreeMap<String, Instant>>);

impl ProviderBackoffs {
    /// Whether the service may get something now.
    pub(crate) fn check(&self, service: &str) -> Result<(), SendFailure> {
        let until = self.0.with(|holds| holds.get(service).copied());
        match until.and_then(|it| it.checked_duration_since(Instant::now())) {
            None | Some(Duration::ZERO) => Ok(()),
            Some(left) => Err(SendFailure::Held(left)),
        }
    }

    /// Sends nothing to the service for a while. Returns whether it got something until now.
    pub(crate) fn hold(&self, service: &str, duration: Duration) -> bool {
        let now = Instant::now();
        self.0.with(|holds| {
            holds.retain(|_, until| *until > now);
            if holds.len() >= SERVICES_MAX {
                holds.pop_first();
            }
            holds.insert(service.to_owned(), now + duration).is_none()
        })
    }

    /// The service refuses our settings: warns operators, and pauses it.
    pub(crate) fn pause(&self, service: &str, why: String) -> SendFailure {
        if self.hold(service, PAUSE) {
            tracing::error!(
                service,
                why,
                "notification channel misconfigured; paused for 5 minutes"
            );
        }
        SendFailure::Misconfigured(why)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn services_are_held_back_for_as_long_as_they_ask() {
        let holds = ProviderBackoffs::default();
        assert!(holds.hold("a", Duration::from_secs(7)));
        assert!(!holds.hold("a", Duration::from_secs(7)));
        assert_eq!(holds.check("b"), Ok(()));
        assert_eq!(holds.check("a"), Err(SendFailure::Held(Duration::from_secs(7))));
        tokio::time::advance(Duration::from_secs(7)).await;
        assert_eq!(holds.check("a"), Ok(()));
        for number in 0..2 * SERVICES_MAX {
            holds.hold(&number.to_string(), PAUSE);
        }
        assert_eq!(holds.0.with(|it| it.len()), SERVICES_MAX);
    }
}
