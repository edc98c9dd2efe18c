//! Server side of the Raft protocol: answers the requests of the other members of a group.

use std::error::Error;

use bytes::Bytes;
use openraft::raft::{AppendEntriesRequest, AppendError, VoteRequest};

use crate::group::RaftGroup;
use crate::type_config::OpenraftTypes;
use crate::wire::{AppendOutcome, RaftRequest, RaftResponse};

type BoxedResult<T> = Result<T, Box<dyn Error + Send + Sync>>;

const BEING_CHECKED: &str = "the log of this member is being checked";

impl RaftGroup {
    /// Handles a Raft request from another member.
    pub async fn answer(&self, question: Bytes) -> Bytes {
        let answered = self.answer_to(question).await;
        answered.unwrap_or_else(|error| RaftResponse::Failed(error.to_string())).encode()
    }

    async fn answer_to(&self, question: Bytes) -> BoxedResult<RaftResponse> {
        let (question, raft, receiver) =
            (RaftRequest::decode(question)?, self.raft(), self.receiver());
        if let RaftRequest::Transfer(_) = question {
            self.activate().await;
        } else if self.is_quiesced_leader() {
            // Followers send requests to their leader only after a fault.
            self.end_quiescence().await;
        }
        Ok(match question {
            RaftRequest::Append(append) => RaftResponse::Append(self.answer_append(append).await?),
            RaftRequest::Vote(vote) | RaftRequest::PreVote(vote)
                if !self.gate().may_vote_for(vote.last_log_id) =>
            {
                return Err(BEING_CHECKED.into());
            }
            RaftRequest::Transfer(_) if !self.gate().is_open() => return Err(BEING_CHECKED.into()),
            RaftRequest::Return { member, last } => {
                RaftResponse::Return(self.report(member, last).await?)
            }
            RaftRequest::Vote(vote) => self.answer_vote(vote).await?,
            RaftRequest::PreVote(vote) => RaftResponse::Vote(raft.pre_vote(vote).await?),
            RaftRequest::Transfer(transfer) => {
                raft.handle_transfer_leader(transfer).await??;
                RaftResponse::Done
            }
            RaftRequest::Begin { transfer, vote, detail } => {
                receiver.begin(transfer, vote, detail).await?;
                RaftResponse::Snapshot(vote)
            }
            RaftRequest::Rows { transfer, number, rows } => {
                RaftResponse::Snapshot(receiver.rows(transfer, number, rows).await?)
            }
            RaftRequest::End { transfer, parts } => {
                let (vote, snapshot) = receiver.end(transfer, parts).await?;
                RaftResponse::Snapshot(raft.install_full_snapshot(vote, snapshot).await?.vote)
            }
        })
    }

    async fn answer_append(
        &self,
        append: AppendEntriesRequest<OpenraftTypes>,
    ) -> BoxedResult<AppendOutcome> {
        let is_presence_check = crate::group::is_check(&append);
        Ok(match self.raft().append_entries(append).await? {
            Ok(_) => {
                // openraft waits only for the entries that an append names.
                if is_presence_check {
                    self.storage().settle().await?;
                }
                AppendOutcome::Success
            }
            Err(AppendError::Conflict { .. }) => AppendOutcome::Conflict,
            Err(AppendError::HigherVote(vote)) => AppendOutcome::HigherVote(vote),
        })
    }

    /// openraft ignores the lease only for a request that names the voter's own vote, which a candidate cannot know.
    async fn answer_vote(
        &self,
        mut request: VoteRequest<OpenraftTypes>,
    ) -> BoxedResult<RaftResponse> {
        if let Some(from) = &mut request.leadership_transfer_from {
            *from = self.raft().with_raft_state(|it| *it.vote_ref()).await?;
        }
        Ok(RaftResponse::Vote(self.raft().vote(request).await?))
    }
}
