//! Authorization of subscribers by the service of a channel: when they subscribe, and every second from then on.

use std::sync::Arc;
use std::time::Duration;

use cluster::request::Trace;
use entity::operation::Stop;
use entity::{Address, Caller, ChannelType};
use futures::{StreamExt, stream};
use gateway::driver::{Driver, RequestScope};
use tokio::time::{Instant, sleep, timeout};

use super::hub::SubscribeError;
use super::topic::Topic;

/// Interval of the reviews of a topic's subscribers.
const PERIOD: Duration = Duration::from_secs(1);

/// How long the service may take for one subscriber, and for one review. The next review begins with those left over.
const ASK_MAX: Duration = Duration::from_secs(2);

/// Subscribers that are asked about at the same time.
const AT_ONCE: usize = 1_024;

/// How long a subscription lasts that cannot be verified: longer than a shard usually has no leader.
const UNVERIFIED_MAX: Duration = Duration::from_secs(5);

/// Asks a service who may follow the channel of one entity.
#[derive(Debug)]
pub(super) struct Authorizer {
    pub(super) driver: Driver,
    pub(super) channel: Arc<ChannelType>,
    pub(super) entity: Address,
}

impl Authorizer {
    /// Asks about one account.
    ///
    /// # Errors
    ///
    /// It may not follow, or that cannot be found out now.
    pub(super) async fn check(&self, caller: Caller) -> Result<(), SubscribeError> {
        let (deadline, trace) = (Instant::now() + ASK_MAX, Trace::default());
        let drive = RequestScope { caller, key: None, deadline, trace, is_counted: false };
        let asked = self.driver.run(&drive, |cx| match self.channel.authorizes(&self.entity, cx) {
            Err(Stop::Refused(problem)) if problem.class.status < 500 => Ok(false),
            answer => answer,
        });
        match asked.await {
            Ok(true) => Ok(()),
            Ok(false) => Err(SubscribeError::Forbidden),
            Err(problem) => {
                let channel = self.channel.name;
                tracing::debug!(channel, problem.detail, "authorizing a subscriber failed");
                Err(SubscribeError::NotNow)
            }
        }
    }

    /// Reviews the subscribers of a topic, as long as it has any that need authorization.
    pub(super) async fn review(self: Arc<Self>, topic: Arc<Topic>) {
        // A review that keeps failing must not leave subscribers unverified.
        topic.remove_unverified(UNVERIFIED_MAX);
        loop {
            sleep(PERIOD).await;
            let due = topic.due_for_review();
            if due.is_empty() {
                return;
            }
            let verify = |(number, caller)| self.verify(&topic, number, caller);
            // Members that are not reached before the timeout stay unverified.
            timeout(ASK_MAX, stream::iter(due).for_each_concurrent(AT_ONCE, verify)).await.ok();
            topic.remove_unverified(UNVERIFIED_MAX);
        }
    }

    async fn verify(&self, topic: &Topic, number: u64, caller: Caller) {
        match self.check(caller).await {
            Ok(()) => topic.confirm(number),
            Err(SubscribeError::Forbidden) => topic.deny(number),
            Err(
                SubscribeError::NotNow
                | SubscribeError::NoPast
                | SubscribeError::TooLarge
                | SubscribeError::Unknown,
            ) => {}
        }
    }
}
