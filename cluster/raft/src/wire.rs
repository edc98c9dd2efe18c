//! Wire format of Raft requests and responses.

use bytes::{BufMut, Bytes};
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest, VoteResponse};

use crate::codec::{
    MalformedBytes, byte, entry, entry_bytes_most, finish, get_bytes, get_flag, get_log_id,
    get_option, get_vote, number, put_bytes, put_entry, put_log_id, put_option, put_sized,
    put_vote,
};
use crate::type_config::{LogId, OpenraftTypes, RaftEntry, RaftVote};

type WireResult<T> = Result<T, MalformedBytes>;

/// A request to another member of a group.
pub(crate) enum RaftRequest {
    Append(AppendEntriesRequest<OpenraftTypes>),
    /// Of `leadership_transfer_from` only a flag is sent: whether the request overrides the lease of a leader.
    Vote(VoteRequest<OpenraftTypes>),
    PreVote(VoteRequest<OpenraftTypes>),
    Transfer(TransferLeaderRequest<OpenraftTypes>),
    /// A snapshot begins. `transfer` names it in what follows.
    Begin {
        transfer: u64,
        vote: RaftVote,
        detail: Bytes,
    },
    /// Its next rows, by their number from 0.
    Rows {
        transfer: u64,
        number: u64,
        rows: Vec<(Bytes, Bytes)>,
    },
    /// The snapshot is complete, with this many parts.
    End {
        transfer: u64,
        parts: u64,
    },
    /// Requests a report about a restarting member, given its last log id.
    Return {
        member: u64,
        last: Option<LogId>,
    },
}

/// The response to a [`RaftRequest`].
pub(crate) enum RaftResponse {
    Append(AppendOutcome),
    Vote(VoteResponse<OpenraftTypes>),
    /// The other's vote, after a part of a snapshot or all of it.
    Snapshot(RaftVote),
    Done,
    /// The request failed, with the reason.
    Failed(String),
    /// The report about a restarting member.
    Return(RejoinReport),
}

/// The answer to an append.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum AppendOutcome {
    /// The member's log matches up to the end of the append, and is durable up to there.
    Success,
    /// It lacks the entry before the append.
    Conflict,
    HigherVote(RaftVote),
}

/// The decoding error for a request that only later releases know.
const LATER_QUESTION: MalformedBytes = MalformedBytes("question: of a later release?");

/// Most entries of one append that the decoder accepts.
const ENTRIES_MAX: u64 = 1 << 16;

/// Most rows of one part of a snapshot that the decoder accepts.
const ROWS_MAX: u64 = 1 << 20;

/// Another member's report to a restarting member.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct RejoinReport {
    /// Whether it leads.
    pub(crate) leads: bool,
    /// Whether the group can spare the restarting member, which then has to stop if it has lost any entry.
    pub(crate) can_miss: bool,
    /// The last entry that the restarting member had acknowledged, as a leader knows.
    pub(crate) had: Option<LogId>,
    /// The end of its own log. If it neither leads nor can be elected, the last entry that it knows to be committed.
    pub(crate) last: Option<LogId>,
}

impl RaftRequest {
    /// Appends the encoded request.
    pub(crate) fn put(&self, to: &mut Vec<u8>) {
        match self {
            Self::Append(append) => put_append(to, append),
            Self::Vote(vote) => put_ballot(to, 2, vote),
            Self::PreVote(vote) => put_ballot(to, 3, vote),
            Self::Transfer(transfer) => {
                to.put_u8(4);
                put_vote(to, transfer.from_leader());
                to.put_u64_le(*transfer.to_node_id());
                put_place(to, transfer.last_log_id());
            }
            Self::Begin { transfer, vote, detail } => {
                to.put_u8(5);
                to.put_u64_le(*transfer);
                put_vote(to, vote);
                put_bytes(to, detail);
            }
            Self::Rows { transfer, number, rows } => {
                to.put_u8(6);
                to.put_u64_le(*transfer);
                to.put_u64_le(*number);
                to.put_u64_le(rows.len() as u64);
                for (key, row) in rows {
                    put_bytes(to, key);
                    put_bytes(to, row);
                }
            }
            Self::End { transfer, parts } => {
                to.put_u8(7);
                to.put_u64_le(*transfer);
                to.put_u64_le(*parts);
            }
            Self::Return { member, last } => {
                to.put_u8(8);
                to.put_u64_le(*member);
                put_place(to, last.as_ref());
            }
        }
    }

    pub(crate) fn decode(mut from: Bytes) -> WireResult<Self> {
        let from = &mut from;
        let question = match byte(from)? {
            1 => Self::Append(get_append(from)?),
            2 => Self::Vote(get_ballot(from)?),
            3 => Self::PreVote(get_ballot(from)?),
            4 => {
                let (vote, to, last) = (get_vote(from)?, number(from)?, get_place(from)?);
                Self::Transfer(TransferLeaderRequest::new(vote, to, last))
            }
            5 => {
                let (transfer, vote, detail) = (number(from)?, get_vote(from)?, get_bytes(from)?);
                Self::Begin { transfer, vote, detail }
            }
            6 => {
                let (transfer, part) = (number(from)?, number(from)?);
                let count = below(number(from)?, ROWS_MAX)?;
                let row = |_| Ok((get_bytes(from)?, get_bytes(from)?));
                let rows = (0..count).map(row).collect::<WireResult<_>>()?;
                Self::Rows { transfer, number: part, rows }
            }
            7 => Self::End { transfer: number(from)?, parts: number(from)? },
            8 => Self::Return { member: number(from)?, last: get_place(from)? },
            _ => return Err(LATER_QUESTION),
        };
        finish(from)?;
        Ok(question)
    }
}

impl RaftResponse {
    /// Whether the response is from an earlier release that does not know the request.
    pub(crate) fn is_of_earlier_release(&self) -> bool {
        matches!(self, Self::Failed(why) if *why == LATER_QUESTION.to_string())
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut to = Vec::new();
        match self {
            Self::Append(AppendOutcome::Success) => to.put_u8(1),
            Self::Append(AppendOutcome::Conflict) => to.put_u8(3),
            Self::Append(AppendOutcome::HigherVote(vote)) => {
                to.put_u8(4);
                put_vote(&mut to, vote);
            }
            Self::Vote(answer) => {
                to.put_u8(5);
                put_vote(&mut to, &answer.vote);
                to.put_u8(u8::from(answer.vote_granted));
                put_place(&mut to, answer.last_log_id.as_ref());
            }
            Self::Snapshot(vote) => {
                to.put_u8(6);
                put_vote(&mut to, vote);
            }
            Self::Done => to.put_u8(7),
            Self::Failed(why) => {
                to.put_u8(8);
                put_bytes(&mut to, why.as_bytes());
            }
            Self::Return(report) => {
                to.extend([9, u8::from(report.leads), u8::from(report.can_miss)]);
                put_place(&mut to, report.had.as_ref());
                put_place(&mut to, report.last.as_ref());
            }
        }
        to.into()
    }

    pub(crate) fn decode(mut from: Bytes) -> WireResult<Self> {
        let from = &mut from;
        let answer = match byte(from)? {
            1 => Self::Append(AppendOutcome::Success),
            3 => Self::Append(AppendOutcome::Conflict),
            4 => Self::Append(AppendOutcome::HigherVote(get_vote(from)?)),
            5 => {
                let (vote, granted) = (get_vote(from)?, get_flag(from)?);
                Self::Vote(VoteResponse {
                    vote,
                    vote_granted: granted,
                    last_log_id: get_place(from)?,
                })
            }
            6 => Self::Snapshot(get_vote(from)?),
            7 => Self::Done,
            8 => Self::Failed(String::from_utf8_lossy(&get_bytes(from)?).into_owned()),
            9 => {
                let (leads, can_miss) = (get_flag(from)?, get_flag(from)?);
                let (had, last) = (get_place(from)?, get_place(from)?);
                Self::Return(RejoinReport { leads, can_miss, had, last })
            }
            _ => return Err(MalformedBytes("answer: of a later release?")),
        };
        finish(from)?;
        Ok(answer)
    }
}

fn put_place(to: &mut Vec<u8>, place: Option<&LogId>) {
    put_option(to, place, put_log_id);
}

fn get_place(from: &mut Bytes) -> WireResult<Option<LogId>> {
    get_option(from, get_log_id)
}

fn put_append(to: &mut Vec<u8>, append: &AppendEntriesRequest<OpenraftTypes>) {
    to.reserve(128 + append.entries.iter().map(|it| 12 + entry_bytes_most(it)).sum::<usize>());
    to.put_u8(1);
    put_vote(to, &append.vote);
    put_place(to, append.prev_log_id.as_ref());
    put_place(to, append.leader_commit.as_ref());
    to.put_u64_le(append.entries.len() as u64);
    for entry in &append.entries {
        to.put_u64_le(entry.log_id.index());
        put_sized(to, |to| put_entry(to, entry));
    }
}

fn get_append(from: &mut Bytes) -> WireResult<AppendEntriesRequest<OpenraftTypes>> {
    let (vote, prev_log_id, leader_commit) = (get_vote(from)?, get_place(from)?, get_place(from)?);
    let count = below(number(from)?, ENTRIES_MAX)?;
    let one = |_| entry(number(from)?, get_bytes(from)?);
    let entries: Vec<RaftEntry> = (0..count).map(one).collect::<WireResult<_>>()?;
    // Entries that are not consecutive, or do not follow `prev_log_id`, would leave a hole in the log.
    let first = prev_log_id.map_or(0, |it| it.index().saturating_add(1));
    let is_whole =
        entries.iter().map(|it| it.log_id.index()).eq(first..first.saturating_add(count));
    if !is_whole {
        return Err(MalformedBytes("append: gap between entries"));
    }
    Ok(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit })
}

fn put_ballot(to: &mut Vec<u8>, kind: u8, ballot: &VoteRequest<OpenraftTypes>) {
    to.put_u8(kind);
    put_vote(to, &ballot.vote);
    put_place(to, ballot.last_log_id.as_ref());
    to.put_u8(u8::from(ballot.leadership_transfer_from.is_some()));
}

fn get_ballot(from: &mut Bytes) -> WireResult<VoteRequest<OpenraftTypes>> {
    let mut ballot = VoteRequest::new(get_vote(from)?, get_place(from)?);
    ballot.leadership_transfer_from = get_flag(from)?.then_some(ballot.vote);
    Ok(ballot)
}

fn below(count: u64, max: u64) -> WireResult<u64> {
    if count <= max { Ok(count) } else { Err(MalformedBytes("count: more than there can be")) }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use openraft::EntryPayload;

    use super::*;
    use crate::type_config::{LeaderId, Proposal, RaftMembership};

    fn vote() -> RaftVote {
        RaftVote { leader_id: LeaderId { term: 3, node_id: 1 << 32 }, committed: true }
    }

    fn append() -> AppendEntriesRequest<OpenraftTypes> {
        let id = |index| LogId::new(LeaderId { term: 3, node_id: 1 }, index);
        let members = RaftMembership::new(vec![BTreeSet::from([1, 2])], BTreeSet::from([1, 2, 3]));
        let payloads = [
            EntryPayload::Normal(Proposal::Record(Bytes::from_static(b"record"))),
            members.map_or(EntryPayload::Blank, EntryPayload::Membership),
        ];
        let entries = (8..).zip(payloads);
        let entries = entries.map(|(index, payload)| RaftEntry { log_id: id(index), payload });
        AppendEntriesRequest {
            vote: vote(),
            prev_log_id: Some(id(7)),
            entries: entries.collect(),
            leader_commit: None,
        }
    }

    fn questions() -> Vec<RaftRequest> {
        let row = (Bytes::from_static(b"key"), Bytes::from_static(b"row"));
        vec![
            RaftRequest::Append(append()),
            RaftRequest::Vote(VoteRequest::new(vote(), append().prev_log_id)),
            RaftRequest::Transfer(TransferLeaderRequest::new(vote(), 2, None)),
            RaftRequest::Begin { transfer: 1, vote: vote(), detail: Bytes::from_static(b"detail") },
            RaftRequest::Rows { transfer: 1, number: 2, rows: vec![row.clone(), row] },
            RaftRequest::End { transfer: 1, parts: 2 },
            RaftRequest::Return { member: 1, last: append().prev_log_id },
        ]
    }

    fn answers() -> Vec<RaftResponse> {
        let last_log_id = append().prev_log_id;
        vec![
            RaftResponse::Append(AppendOutcome::Conflict),
            RaftResponse::Append(AppendOutcome::HigherVote(vote())),
            RaftResponse::Vote(VoteResponse { vote: vote(), vote_granted: true, last_log_id }),
            RaftResponse::Snapshot(vote()),
            RaftResponse::Failed("why".to_owned()),
            RaftResponse::Return(RejoinReport {
                leads: true,
                can_miss: false,
                had: None,
                last: last_log_id,
            }),
        ]
    }

    #[test]
    fn votes_and_answers_to_appends_keep_their_bytes() {
        let vote_bytes = [&3_u64.to_le_bytes()[..], &(1_u64 << 32).to_le_bytes(), &[1]].concat();
        for (leadership_transfer_from, flag) in [(None, 0), (Some(vote()), 1)] {
            let request = VoteRequest { vote: vote(), last_log_id: None, leadership_transfer_from };
            let mut bytes = Vec::new();
            RaftRequest::Vote(request).put(&mut bytes);
            assert_eq!(bytes, [&[2], &vote_bytes[..], &[0, flag]].concat());
        }
        let answers = [
            (AppendOutcome::Success, vec![1]),
            (AppendOutcome::Conflict, vec![3]),
            (AppendOutcome::HigherVote(vote()), [&[4], &vote_bytes[..]].concat()),
        ];
        for (answer, bytes) in answers {
            assert_eq!(RaftResponse::Append(answer).encode(), bytes);
        }
    }

    /// Whatever decodes has one encoding, except for the text of a failure, which may have been invalid UTF-8.
    #[test]
    fn arbitrary_input_is_a_question_or_an_answer_or_refused() {
        let encoded = |question: &RaftRequest| {
            let mut bytes = Vec::new();
            question.put(&mut bytes);
            Bytes::from(bytes)
        };
        let seeds = questions().iter().map(encoded).collect::<Vec<_>>();
        let seeds = [seeds, answers().iter().map(RaftResponse::encode).collect()].concat();
        fuzz::target("raft-message").seeds(seeds).run(|bytes| {
            let bytes = Bytes::copy_from_slice(bytes);
            if let Ok(question) = RaftRequest::decode(bytes.clone()) {
                assert_eq!(encoded(&question), bytes);
            }
            match RaftResponse::decode(bytes.clone()) {
                Ok(RaftResponse::Failed(_)) | Err(_) => {}
                Ok(answer) => assert_eq!(answer.encode(), bytes),
            }
        });
    }
}
