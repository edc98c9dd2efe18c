//! Unit tests of the service `sagas`.

mod progress {
    use std::time::Duration;

    use base::sagas::api::{
        Advance, Begin, CONFIRM_AGAIN, ReadSaga, SagaId, SagaState, SagaStep, SagaStepOutcome,
        SagaView, StepCommand,
    };
    use base::sagas::{Positions, SagaCoordinator, SagaProgress};
    use entity::{Answer, Data, EntityAddress, Handle, Id};

    use crate::units::lone::SingleEntity;

    fn command(name: &str) -> StepCommand {
        let to = EntityAddress { kind: 1, key: Vec::new() };
        StepCommand { to, tag: 1, body: Vec::new(), name: name.to_owned() }
    }

    /// A saga by letters: `b` was begun, `a` may be refused and is undone by `A`, `p` may be refused, `e` is ensured.
    fn steps(letters: &str) -> Vec<SagaStep> {
        let step = |letter: char| match letter {
            'b' => SagaStep::Begun { compensation: command("B") },
            'p' => SagaStep::Try { command: command("p"), compensation: None },
            'e' => SagaStep::Ensure { command: command("e") },
            it => SagaStep::Try {
                command: command(&it.to_string()),
                compensation: Some(command(&it.to_uppercase().to_string())),
            },
        };
        letters.chars().map(step).collect()
    }

    const SAGA: SagaId = SagaId(Id(1));

    /// The next action of a coordinator for its saga.
    #[derive(Debug, PartialEq)]
    enum NextAction {
        /// Sends the command, and a request for its receipt.
        Send,
        /// Queries only the receipt.
        Confirm,
        Wait(Duration, SagaStepOutcome),
        End,
    }

    impl SingleEntity<SagaCoordinator> {
        fn begin(letters: &str) -> (Self, NextAction) {
            let (key, head) = (SAGA.coordinator(), SagaCoordinator::default());
            let mut coordinator = Self::new(base::sagas::service(), &key, head);
            let begin = Begin { saga: SAGA, name: letters.to_owned(), steps: steps(letters) };
            coordinator.turn(|it, cx| it.handle(begin, cx)).expect(letters);
            let next = coordinator.next().expect("it is new");
            (coordinator, next)
        }

        fn advance(&mut self, attempt: u32, sign: SagaStepOutcome) -> Option<NextAction> {
            let advance = Advance { saga: SAGA, attempt, sign };
            self.turn(|it, cx| it.handle(advance, cx)).expect("it never refuses");
            self.next()
        }

        /// `None` if the last turn had no effect.
        fn next(&self) -> Option<NextAction> {
            match (self.effects.messages.len(), &self.effects.wake_ups[..]) {
                (2, []) => Some(NextAction::Send),
                (1, []) => Some(NextAction::Confirm),
                (0, [wake_up]) => {
                    let sign = Advance::decode(&wake_up.body).expect("its own command").sign;
                    Some(NextAction::Wait(wake_up.at.since(self.now), sign))
                }
                (0, []) => (!self.effects.rows.is_empty()).then_some(NextAction::End),
                other => panic!("{other:?}"),
            }
        }

        fn view(&mut self) -> SagaView {
            self.turn(|it, cx| it.answer(ReadSaga { saga: SAGA }, cx)).expect("it was begun")
        }

        fn progress(&mut self) -> Option<SagaProgress> {
            self.turn(|_, view| view.get::<Positions>(&SAGA))
        }
    }

    /// The commands sent when the attempts numbered `refused` are refused, and the step that starts the compensation.
    fn run(letters: &str, refused: &[u32]) -> (String, Option<String>) {
        let (mut coordinator, mut next) = SingleEntity::begin(letters);
        let mut sent = String::new();
        for _ in 0..100 {
            let attempt = coordinator.progress().map_or(0, |it| it.attempt);
            let sign = match next {
                NextAction::Send => {
                    sent += &coordinator.view().step.expect("it runs");
                    if refused.contains(&attempt) {
                        SagaStepOutcome::Refused
                    } else {
                        SagaStepOutcome::Handled
                    }
                }
                NextAction::Wait(_, sign) => sign,
                NextAction::Confirm => SagaStepOutcome::Handled,
                NextAction::End => return (sent, coordinator.view().step),
            };
            next = coordinator.advance(attempt, sign).expect("the last attempt");
            assert_eq!(coordinator.advance(attempt + 7, SagaStepOutcome::Refused), None);
        }
        panic!("{letters}: no end after {sent}");
    }

    #[test]
    fn refused_steps_are_compensated_in_reverse_and_others_are_repeated() {
        let cases: [(&str, &[u32], &str, Option<&str>); 12] = [
            ("a", &[], "a", None),
            ("a", &[1], "a", Some("a")),
            ("xyz", &[], "xyz", None),
            ("xyz", &[1], "x", Some("x")),
            ("xyz", &[3], "xyzYX", Some("z")),
            ("bxyp", &[3], "xypYXB", Some("p")),
            ("bx", &[1], "xB", Some("x")),
            ("b", &[], "", None),
            ("xpee", &[], "xpee", None),
            // The third command is refused three times, and then sent a fourth time.
            ("xpee", &[3, 4, 5], "xpeeeee", None),
            // The compensation is refused twice.
            ("xy", &[2, 3, 4], "xyXXX", Some("y")),
            ("e", &[1], "ee", None),
        ];
        for (letters, refused, sent, step) in cases {
            let expected = (sent.to_owned(), step.map(ToOwned::to_owned));
            assert_eq!(run(letters, refused), expected, "{letters} {refused:?}");
        }
    }

    #[test]
    fn pauses_grow_up_to_a_limit() {
        let seconds = [(1, 1), (2, 2), (3, 4), (9, 256), (10, 300), (u32::MAX, 300)];
        for (refusals, expected) in seconds {
            let (mut coordinator, _) = SingleEntity::begin("e");
            let before = SagaProgress { refusals: refusals - 1, ..coordinator.progress().unwrap() };
            coordinator.turn(|_, cx| cx.put::<Positions>(&SAGA, &before));
            let pause = NextAction::Wait(Duration::from_secs(expected), SagaStepOutcome::RetryDue);
            assert_eq!(coordinator.advance(1, SagaStepOutcome::Refused), Some(pause), "{refusals}");
        }
    }

    #[test]
    fn a_receipt_without_answer_is_asked_again_and_the_command_is_not_repeated() {
        let (mut coordinator, _) = SingleEntity::begin("xy");
        let next = coordinator.advance(1, SagaStepOutcome::Unconfirmed);
        assert_eq!(next, Some(NextAction::Wait(CONFIRM_AGAIN, SagaStepOutcome::ConfirmationDue)));
        assert_eq!(
            coordinator.advance(1, SagaStepOutcome::ConfirmationDue),
            Some(NextAction::Confirm)
        );
        assert_eq!(coordinator.advance(1, SagaStepOutcome::Handled), Some(NextAction::Send));
    }

    #[test]
    fn a_saga_is_decided_once_no_step_can_be_refused() {
        let (mut coordinator, _) = SingleEntity::begin("ae");
        assert_eq!(coordinator.view().state, SagaState::Running);
        coordinator.advance(1, SagaStepOutcome::Handled).expect("the last attempt");
        assert_eq!(coordinator.view().state, SagaState::Decided);
    }
}
