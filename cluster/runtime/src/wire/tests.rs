//! Tests of the wire format.

use entity::Offset;

use super::*;
use crate::follow::subscribers::Item;

fn requests() -> Message {
    let (key, checkpoint) = ("key".to_owned(), Some(Box::new(Bytes::from_static(b"asked"))));
    let outside = RequestId::Outside { account: Id(1), key, fingerprint: [9; 32], checkpoint };
    let inside = RequestId::Inside { sender: 1, number: 2, birth: Time(3), acknowledged: 1 };
    let request = |verb| Request {
        to: Address { kind: 7, key: b"ann".to_vec() },
        caller: Caller::Account(Id(1)),
        verb,
        tag: 2,
        body: Bytes::from_static(&[1, 0]),
        trace: Trace::unsampled(5),
    };
    let verbs = [Verb::Query, Verb::Command(outside), Verb::Command(inside)];
    Message::Requests(ShardId(3), verbs.map(request).to_vec(), None)
}

fn frame() -> Message {
    let of =
        cluster::stream::StreamId { entity: Address { kind: 7, key: b"ann".to_vec() }, stream: 1 };
    let published = vec![Item { of, offset: Offset(4), item: vec![1, 0] }];
    Message::Frame(ShardId(3), Frame { session: 1, number: 2, changed: vec![5], published })
}

fn replies() -> [Reply; 3] {
    let answers = vec![
        Answer::Outcome(Outcome::Reply(Bytes::from_static(&[1, 0]))),
        Answer::Failure(Failure::Limit(Limit::HeadBytes)),
        Answer::Failure(Failure::TooLong { what: "body", bytes_max: 5 }),
        Answer::Failure(Failure::Moved),
    ];
    let voters = BTreeSet::from([Member { node: 1, life: 2 }]);
    let members = Members { voters, learners: BTreeSet::new(), is_changing: true };
    [Reply::Answers(answers, Time(5)), Reply::NotHere(Some(NodeId(2))), Reply::Members(members)]
}

#[test]
fn arbitrary_input_is_a_message_or_a_reply_or_refused() {
    let elsewhere = Message::Elsewhere(ShardId(3), Some(NodeId(2)));
    let ending = Message::Ending(BTreeMap::from([(ShardId(3), NodeId(2))]));
    let mail = Message::Mail("1.secret".to_owned(), Bytes::from_static(b"{}"));
    let seeds = [requests(), frame(), elsewhere, ending, mail].map(Message::encode);
    let seeds = seeds.into_iter().chain(replies().map(Reply::encode));
    fuzz::target("node-message").seeds(seeds).run(|bytes| {
        if let Ok(message) = Message::decode(bytes) {
            assert_eq!(Message::decode(&message.clone().encode()), Ok(message));
        }
        if let Ok(reply) = Reply::decode(bytes) {
            assert_eq!(Reply::decode(&reply.clone().encode()), Ok(reply));
        }
    });
}

#[test]
fn a_repeat_gets_the_checkpoint_and_the_outcome() {
    for outcome in [Outcome::Reply, Outcome::Refusal].map(|it| it(Bytes::from_static(b"yes"))) {
        let first = FirstCommand { checkpoint: Bytes::from_static(b"asked"), outcome };
        let answer = Answer::Failure(Failure::Repeated(Box::new(first)));
        let reply = Reply::Answers(vec![answer], Time(5));
        assert_eq!(Reply::decode(&reply.clone().encode()), Ok(reply));
    }
    // As in release 4: the version, a tag, and the two fields of `TooLong`.
    assert_eq!(FailureV1::Plain(0).encoded(Release::NEWEST).len(), 2 + 1 + 16);
}

#[test]
fn sampled_requests_keep_their_context() {
    let Message::Requests(shard, mut requests, _) = requests() else { panic!("requests") };
    requests[1].trace = Trace { id: 5, span: 6, depth: 7 };
    for time_left in [None, Some(Duration::from_millis(1_234))] {
        let message = Message::Requests(shard, requests.clone(), time_left);
        assert_eq!(Message::decode(&message.clone().encode()), Ok(message));
    }
}
