//! Server side of the Raft protocol: answers the requests of the other members of a group.

use std::error::Error;

use bytes::Bytes;
use openraft::raft::{AppendEntriesRequest, AppendError, VoteRequest};

use crate::group::Group;
use crate::proposal::Types;
use crate::wire::{Answer, AppendAnswer, Question};

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const BEING_CHECKED: &str = "the log of this member is being checked";

impl Group {
    /// Handles a Raft request from another member.
    pub async fn answer(&self, question: Bytes) -> Bytes {
        let answered = self.answer_to(question).await;
        answered.unwrap_or_else(|error| Answer::Failed(error.to_string())).encode()
    }

    async fn answer_to(&self, question: Bytes) -> Result<Answer> {
        let (question, raft, receiver) =
            (Question::decode(question)?, self.raft(), self.receiver());
        if let Question::Transfer(_) = question {
            self.activate().await;
        } else if self.is_quiesced_leader() {
            // Followers send requests to their leader only if something is wrong.
            self.end_quiescence().await;
        }
        Ok(match question {
            Question::Append(append) => Answer::Append(self.answer_append(append).await?),
            Question::Vote(vote) | Question::PreVote(vote)
                if !self.gate().lets(vote.last_log_id) =>
            {
                return Err(BEING_CHECKED.into());
            }
            Question::Transfer(_) if !self.gate().is_open() => return Err(BEING_CHECKED.into()),
            Question::Return { member, last } => Answer::Return(self.report(member, last).await?),
            Question::Vote(vote) => self.answer_vote(vote).await?,
            Question::PreVote(vote) => Answer::Vote(raft.pre_vote(vote).await?),
            Question::Transfer(transfer) => {
                raft.handle_transfer_leader(transfer).await??;
                Answer::Done
            }
            Question::Begin { transfer, vote, detail } => {
                receiver.begin(transfer, vote, detail).await?;
                Answer::Snapshot(vote)
            }
            Question::Rows { transfer, number, rows } => {
                Answer::Snapshot(receiver.rows(transfer, number, rows).await?)
            }
            Question::End { transfer, parts } => {
                let (vote, snapshot) = receiver.end(transfer, parts).await?;
                Answer::Snapshot(raft.install_full_snapshot(vote, snapshot).await?.vote)
            }
        })
    }

    async fn answer_append(&self, append: AppendEntriesRequest<Types>) -> Result<AppendAnswer> {
        let is_presence_check = crate::presence::is_check(&append);
        Ok(match self.raft().append_entries(append).await? {
            Ok(_) => {
                // openraft waits only for the entries that an append names.
                if is_presence_check {
                    self.storage().settle().await?;
                }
                AppendAnswer::Success
            }
            Err(AppendError::Conflict { .. }) => AppendAnswer::Conflict,
            Err(AppendError::HigherVote(vote)) => AppendAnswer::HigherVote(vote),
        })
    }

    /// openraft ignores the lease only for a request that names the voter's own vote, which a candidate cannot know.
    async fn answer_vote(&self, mut request: VoteRequest<Types>) -> Result<Answer> {
        if let Some(from) = &mut request.leadership_transfer_from {
            *from = self.raft().with_raft_state(|it| *it.vote_ref()).await?;
        }
        Ok(Answer::Vote(self.raft().vote(request).await?))
    }
}
