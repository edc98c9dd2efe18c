//! URLs and ARNs of queues, ids and receipt handles of messages.

use base::accounts::api::UserId;
use base::jobs::api::{JobId, JobLease, QueueError, QueueId, QueueOwnerId, QueueView, ReadQueue};
use entity::{Id, Problem, RequestContext};

use crate::errors::{INVALID_ADDRESS, NO_QUEUE, NO_RECEIPT, NO_RESOURCE, PARAMETER};
use crate::message::body_digest;

const ARN: &str = "arn:aws:sqs:";

/// The SQS endpoint as the client addresses it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct SqsEndpoint {
    /// Scheme, host and port.
    pub(crate) origin: String,
    /// The region that the client is configured with.
    pub(crate) region: String,
}

impl SqsEndpoint {
    /// The URL of a queue: it ends in the account and the name.
    pub(crate) fn url(&self, queue: &QueueId) -> String {
        format!("{}/{}", self.origin, queue.to_string().replacen(':', "/", 1))
    }

    /// The ARN of a queue.
    pub(crate) fn arn(&self, queue: &QueueId) -> String {
        format!("{ARN}{}:{queue}", self.region)
    }
}

/// The queue of the caller with this name. It need not exist.
pub(crate) fn named(name: &str, cx: &RequestContext) -> Result<QueueId, Problem> {
    let no_name = |_| {
        PARAMETER.because(
            "A queue name has 1 to 80 characters of A-Z, a-z, 0-9, - and _, and may end in .fifo.",
        )
    };
    QueueId::of_account(UserId(cx.account()?), name).map_err(no_name)
}

/// The queue of the caller with this URL, or this name. It need not exist.
pub(crate) fn at(url: &str, cx: &RequestContext) -> Result<QueueId, Problem> {
    let mut parts = url.rsplit('/');
    let (name, account) = (parts.next(), parts.next());
    let Some((name, account)) = name.zip(account) else {
        let detail = format!("{url:?} is no URL of a queue, such as CreateQueue replies.");
        return named(url, cx).or(Err(INVALID_ADDRESS.because(detail)));
    };
    let queue = format!("{account}:{name}").parse::<QueueId>().ok();
    let account = Some(UserId(cx.account()?));
    let own = queue.filter(|it| it.account() == account);
    own.ok_or_else(|| NO_QUEUE.because(format!("You have no queue {url}.")))
}

/// Whether a path is that of the URL of a queue.
pub(crate) fn is_queue_path(path: &str) -> bool {
    let parts = path.strip_prefix('/').and_then(|it| it.trim_end_matches('/').split_once('/'));
    parts.is_some_and(|(account, name)| format!("{account}:{name}").parse::<QueueId>().is_ok())
}

/// The queue of the caller with this ARN. It need not exist.
pub(crate) fn of_arn(arn: &str, cx: &RequestContext) -> Result<QueueId, Problem> {
    let queue = arn.strip_prefix(ARN).and_then(|it| it.split_once(':')?.1.parse::<QueueId>().ok());
    let account = Some(UserId(cx.account()?));
    let own = queue.filter(|it| it.account() == account);
    own.ok_or_else(|| NO_RESOURCE.because(format!("You have no queue {arn}.")))
}

/// A queue of the caller as it is now, if it exists.
pub(crate) async fn find(
    queue: &QueueId,
    cx: &RequestContext,
) -> Result<Option<QueueView>, Problem> {
    let owner = QueueOwnerId(cx.account()?);
    match cx.try_ask(&owner, &ReadQueue { queue: queue.clone() }).await? {
        Ok(view) => Ok(Some(view)),
        Err(QueueError::Unknown) => Ok(None),
    }
}

/// A queue of the caller as it was within the last second, which mostly costs nothing.
pub(crate) async fn recent(queue: &QueueId, cx: &RequestContext) -> Result<QueueView, Problem> {
    let question = (QueueOwnerId(cx.account()?), ReadQueue { queue: queue.clone() });
    let known = cx.ask_many_recent([question]).await?.pop().expect("one answer for each question");
    let found = match known {
        Ok(view) => Some(view),
        // It may have been created just now.
        Err(QueueError::Unknown) => find(queue, cx).await?,
    };
    found.ok_or_else(|| unknown(queue))
}

/// The queue does not exist.
pub(crate) fn unknown(queue: &QueueId) -> Problem {
    NO_QUEUE.because(format!("You have no queue {}.", queue.name()))
}

/// Whether a queue keeps an order.
pub(crate) fn is_fifo(queue: &QueueId) -> bool {
    queue.name().strip_suffix(".fifo").is_some()
}

/// The id of a message: that of its job as a UUID, which some clients expect.
pub(crate) fn message_id(job: JobId) -> String {
    let digits = format!("{:032x}", job.0.0);
    [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-")
}

/// The receipt handle of a message.
pub(crate) fn receipt(queue: &QueueId, lease: JobLease) -> String {
    format!("{}-{}{}", lease.job, lease.fence, mark(queue))
}

/// The end of the receipt handles of a queue. Older handles lack it.
fn mark(queue: &QueueId) -> String {
    format!("-{}", &body_digest(queue.name())[..8])
}

/// Parses a receipt handle into its lease.
pub(crate) fn lease(queue: &QueueId, receipt: &str) -> Result<JobLease, Problem> {
    let unmarked = receipt.strip_suffix(&mark(queue)).unwrap_or(receipt);
    let lease = unmarked.split_once('-').and_then(|(job, fence)| {
        let job = JobId(job.parse::<Id>().ok()?);
        Some(JobLease { job, fence: fence.parse().ok()? })
    });
    let detail = || format!("{receipt:?} is no receipt handle of this queue.");
    lease.ok_or_else(|| NO_RECEIPT.because(detail()))
}

#[cfg(test)]
mod tests {
    use entity::{Caller, Execution, ExecutionProgress, Release};

    use super::*;

    const ANN: &str = "0000000000000g000000000001";

    #[test]
    fn queues_are_found_by_url_and_arn() {
        let site = SqsEndpoint { origin: "http://127.0.0.1:1".into(), region: "eu-west-1".into() };
        let caller = Caller::Account(ANN.parse().unwrap());
        let mut context = Execution::new(&caller, Release::NEWEST, async |cx| Ok(cx));
        let ExecutionProgress::Finished(Ok(cx)) = context.resume() else {
            panic!("it takes no step")
        };
        let queue = named("a.fifo", &cx).unwrap();
        assert_eq!(site.url(&queue), format!("http://127.0.0.1:1/{ANN}/a.fifo"));
        assert_eq!(site.arn(&queue), format!("arn:aws:sqs:eu-west-1:{ANN}:a.fifo"));
        assert_eq!(at(&site.url(&queue), &cx), Ok(queue.clone()));
        assert_eq!(at("a.fifo", &cx), Ok(queue.clone()));
        assert_eq!(of_arn(&site.arn(&queue), &cx), Ok(queue));

        let code = |found: Result<QueueId, Problem>| found.unwrap_err().class.code;
        let others = ANN.replace('g', "h");
        assert_eq!(code(at(&format!("http://a/{others}/a"), &cx)), "QueueDoesNotExist");
        assert_eq!(code(at("a b", &cx)), "InvalidAddress");
        assert_eq!(code(of_arn(&format!("{ARN}r:{others}:a"), &cx)), "ResourceNotFoundException");
        assert_eq!(code(named("a b", &cx)), "InvalidParameterValue");
    }

    #[test]
    fn receipts_are_leases() {
        let lease = JobLease { job: JobId(Id(5 << 64 | 7)), fence: 12 };
        let [queue, other] = ["a", "b"].map(|it| format!("{ANN}:{it}").parse::<QueueId>().unwrap());
        let handle = receipt(&queue, lease);
        for text in [&handle, &handle[..29]] {
            assert_eq!(super::lease(&queue, text), Ok(lease));
        }
        assert_eq!(message_id(lease.job), "00000000-0000-0005-0000-000000000007");
        for text in ["", "a-1", "-", &handle[..27], &receipt(&other, lease)] {
            assert_eq!(
                super::lease(&queue, text).map_err(|it| it.class),
                Err(NO_RECEIPT),
                "{text}"
            );
        }
    }
}
