//! Entities that misbehave in every way a handler can.
#![expect(
    unreachable_pub,
    unnameable_types,
    reason = "requests are public, so their actors are too"
)]

use entity::builtin::prelude::*;

#[data]
#[derive(Ord, PartialOrd)]
pub struct Name(pub String);
entity::key! { Name(String) }

/// A sum, with counters of its history.
#[data]
#[derive(Default)]
pub struct Tally {
    /// The sum of all that was added.
    pub count: u64,
    /// Refusals that came back.
    pub refusals: u64,
    /// Padding that makes the head large.
    pub ballast: Vec<u8>,
}

tables! {
    /// How often each number was added.
    1: pub Added "added": u64 => u64;
    /// Rows of any size.
    3: pub Texts "texts": String => String;
    /// Rows whose keys are validated.
    4: pub Words "words": Word => ();
}

streams! {
    /// The last ten additions, as a stream.
    2: pub Log "log": [u64; 10];
}

refusals! {
    /// Why a number is refused.
    pub AddError {
        Odd { n: u64 } => 422 "odd" "{n} is odd; take an even number.",
    }
}

#[actor("test.tally", key = Name, id = 1, tables(Added, Texts), streams(Log))]
impl Tally {
    /// Adds `n`. Odd numbers above a hundred are refused, after everything has been written.
    #[command(1)]
    fn add(&mut self, cx: &mut Context, n: u64) -> Result<u64, AddError> {
        self.count += n;
        let before = cx.get::<Added>(&n).unwrap_or(0);
        cx.put::<Added>(&n, &(before + 1));
        cx.append::<Log>(&n);
        if n > 100 && n % 2 == 1 {
            cx.send(&Name("elsewhere".into()), &Add { n: 2 });
            return Err(AddError::Odd { n });
        }
        Ok(self.count)
    }

    #[command(2)]
    fn misbehave(&mut self, how: Misbehave, cx: &mut Context) -> String {
        self.count += 1_000;
        cx.put::<Added>(&999, &1);
        match how {
            Misbehave::Panic => panic!("as it was told"),
            Misbehave::LargeRow => cx.put::<Texts>(&String::new(), &"x".repeat(70_000)),
            Misbehave::LargeKey => cx.put::<Texts>(&"x".repeat(2_000), &String::new()),
            Misbehave::InvalidKey => cx.put::<Words>(&Word(String::new()), &()),
            Misbehave::ManyRows => (0..10_000).for_each(|n| cx.put::<Added>(&n, &n)),
            Misbehave::ManyBytes => {
                (0..100).for_each(|n| cx.put::<Texts>(&format!("{n}"), &"x".repeat(60_000)));
            }
            Misbehave::ManyMessages => {
                (0..5_000).for_each(|n| cx.send(&Name(format!("{n}")), &Add { n: 2 }));
            }
            Misbehave::ManyWakeUps => (0..1_000).for_each(|_| cx.wake_at(cx.now(), &Add { n: 2 })),
            Misbehave::LargeHead => self.ballast = vec![7; 70_000],
            Misbehave::LargeTarget => cx.send(&Name("x".repeat(300)), &Add { n: 2 }),
            Misbehave::AllAtOnce => {
                (0..7).for_each(|n| cx.put::<Texts>(&format!("{n}"), &"x".repeat(62_000)));
                (0..300).for_each(|n| cx.send(&Name(format!("{n}")), &Add { n: 2 }));
                self.ballast = vec![(self.ballast.first().unwrap_or(&0)) + 1; 65_000];
                return "x".repeat(63_000);
            }
            Misbehave::LargeReply => return "x".repeat(70_000),
        }
        String::new()
    }

    /// Adds `n` to others by message.
    #[command(3)]
    fn forward(
        &mut self,
        cx: &mut Context,
        others: Vec<Name>,
        n: u64,
        /// Whether a refusal comes back as [`Refused`].
        wants_refusal: bool,
    ) {
        let add = Add { n };
        if wants_refusal {
            for other in &others {
                cx.send_or(other, &add, &Refused);
            }
        } else {
            cx.send_many(others, &add);
        }
    }

    /// Adds `n` after a while.
    #[command(4)]
    fn later(&mut self, cx: &mut Context, n: u64, seconds: u64) {
        let at = cx.now() + std::time::Duration::from_secs(seconds);
        cx.wake_at(at, &Add { n });
    }

    /// Reschedules itself every second, for ever. The first `doublings` runs set two timers.
    #[command(10)]
    fn tick(&mut self, cx: &mut Context, doublings: u8) {
        let next = Tick { doublings: doublings.saturating_sub(1) };
        for _ in 0..=doublings.min(1) {
            cx.wake_at(cx.now() + std::time::Duration::from_secs(1), &next);
        }
        self.count += 1;
    }

    #[command(5)]
    fn note(&mut self, Note: Note, cx: &mut Context) {
        cx.send(&cx.key(), &Remember { n: self.count });
    }

    #[command(6)]
    fn refused(&mut self, Refused: Refused) {
        self.refusals += 1;
    }

    /// Sends a [`Forward`] to another tally.
    #[command(7)]
    fn pass(&mut self, cx: &mut Context, to: Name, forward: Forward) {
        cx.send(&to, &forward);
    }

    /// Publishes some events. An odd number of them is refused, after all have been published.
    #[command(8)]
    fn announce(&mut self, cx: &mut Context, events: u64) -> Result<(), AddError> {
        for n in 0..events {
            cx.publish(&Announced { by: cx.key(), n });
        }
        if events % 2 == 1 {
            return Err(AddError::Odd { n: events });
        }
        Ok(())
    }

    #[query(1)]
    fn look(&self, Look: Look, cx: &Context) -> Looks {
        let rows = cx.scan_all::<Added>(1_000).len() as u64;
        Looks { count: self.count, rows, refusals: self.refusals }
    }

    #[query(2)]
    fn log_of(&self, LogOf: LogOf, cx: &Context) -> Logged {
        let items = cx.read::<Log>(Offset(0), 1_000);
        Logged(items.into_iter().map(|(offset, item)| (offset.0, item)).collect())
    }

    /// Forgets the oldest items of the log.
    #[command(9)]
    fn forget_log(&mut self, cx: &mut Context, most: u32) -> u64 {
        let most = usize::try_from(most).expect("a few");
        cx.forget::<Log>(most).try_into().expect("a few")
    }

    #[query(3)]
    fn count_rows(&self, CountRows(end): CountRows, cx: &Context) -> u64 {
        (0..end).filter_map(|it| cx.get::<Added>(&it)).count() as u64
    }
}

/// Does what a handler must not.
#[data]
pub enum Misbehave {
    /// Writes, then panics.
    Panic,
    /// Writes a row above the limit.
    LargeRow,
    ManyRows,
    ManyBytes,
    ManyMessages,
    ManyWakeUps,
    /// Makes the head too large.
    LargeHead,
    /// Replies with too much.
    LargeReply,
    /// Sends to an entity whose name is above the limit.
    LargeTarget,
    /// Does as much as one command may: rows, messages, head and reply.
    AllAtOnce,
    /// Writes a row under a key above the limit.
    LargeKey,
    /// Writes a row under a key that does not decode.
    InvalidKey,
}

/// A text that is not empty.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Word(String);

impl entity::Key for Word {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        String::decode(from).filter(|it| !it.is_empty()).map(Self)
    }
}

/// Sends the count to a note, an ephemeral entity.
#[data]
pub struct Note;

/// A message was refused.
#[data]
pub struct Refused;

event! { Announced "test.announced" }

/// A tally has announced something.
#[data]
pub struct Announced {
    pub by: Name,
    /// Counts the events of one command from 0.
    pub n: u64,
}

/// The tally that adds 2 for the first event of each command.
pub fn listener(event: &Announced) -> Vec<(Name, Add)> {
    let is_first = event.n == 0;
    is_first.then(|| (Name("listener".into()), Add { n: 2 })).into_iter().collect()
}

/// Reads the sum, the number of rows, and the number of refusals.
#[data]
pub struct Look;

#[data]
#[derive(Default)]
pub struct Looks {
    pub count: u64,
    /// Rows of [`Added`].
    pub rows: u64,
    /// Refusals that came back.
    pub refusals: u64,
}

/// Reads the log.
#[data]
pub struct LogOf;

/// Offsets and items, oldest first.
#[data]
pub struct Logged(pub Vec<(u64, u64)>);

/// An ephemeral note of the last number that it has received.
#[data]
#[derive(Default)]
pub struct Sheet {
    pub n: u64,
}

#[actor("test.note", key = Name, id = 2, ephemeral, tables(Added))]
impl Sheet {
    /// Stores `n`. With 13 it attempts what an ephemeral entity cannot do.
    #[command(1)]
    fn remember(&mut self, cx: &mut Context, n: u64) {
        self.n = n;
        cx.put::<Added>(&n, &n);
        cx.append_transient::<Log>(&n);
        if n == 13 {
            cx.wake_at(cx.now(), &Remember { n: 14 });
        }
    }

    #[query(1)]
    fn recall(&self, Recall: Recall, cx: &Context) -> Recalled {
        Recalled(self.n, cx.scan_all::<Added>(1_000).len() as u64)
    }
}

/// Reads the last number, and how many were stored.
#[data]
pub struct Recall;

#[data]
pub struct Recalled(pub u64, pub u64);

/// Looks up the rows of all numbers below this one, one by one, and counts them.
#[data]
pub struct CountRows(pub u64);
