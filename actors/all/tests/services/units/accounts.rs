//! Unit tests of the service `accounts`.

use base::accounts::Account;
use base::accounts::api::{PasswordHash, UserId};
use entity::{Id, Time};

use crate::units::lone::SingleEntity;

fn active_account() -> SingleEntity<Account> {
    let handle = "ann".parse().expect("a handle");
    let password_hash = PasswordHash("password".into());
    let active = Account::Active { handle, password_hash, created_at: Time(0) };
    SingleEntity::new(base::accounts::service(), &UserId(Id(1)), active)
}

mod handle {
    use base::accounts::HandleHolder;
    use base::accounts::api::{Reserve, TakenError, UserId};
    use entity::{Handle, Id, Time};

    use crate::units::lone::SingleEntity;

    #[test]
    fn a_held_handle_is_its_holders() {
        let (ann, bob) = (UserId(Id(1)), UserId(Id(2)));
        let reserved = HandleHolder::Reserved { account: ann, until: Time(60) };
        let owned = HandleHolder::Owned { account: ann };
        let taken = Err(TakenError::Taken);
        let cases = [
            (HandleHolder::Nobody, bob, 0, Ok(())),
            (reserved, ann, 0, Ok(())),
            (reserved, bob, 0, taken.clone()),
            (reserved, bob, 59, taken.clone()),
            (reserved, bob, 60, Ok(())),
            (reserved, ann, 60, Ok(())),
            (owned, ann, 60, Ok(())),
            (owned, bob, 60, taken),
        ];
        for (holder, account, now, expected) in cases {
            let mut handle =
                SingleEntity::new(base::accounts::service(), &"ann".to_owned(), holder);
            handle.now = Time(now);
            let reserved = handle.turn(|it, cx| it.handle(Reserve { account }, cx));
            assert_eq!(reserved, expected, "{holder:?} {account} {now}");
        }
    }
}

mod handle_name {
    use base::accounts::api::HandleName;
    use base::accounts::handle_name::HANDLE_CHARS_MAX;
    use entity::Key;

    #[test]
    fn handles_are_checked_and_folded() {
        let longest = "a".repeat(HANDLE_CHARS_MAX);
        let too_long = "a".repeat(HANDLE_CHARS_MAX + 1);
        let cases = [
            ("ann", Some("ann")),
            ("Ann_7", Some("ann_7")),
            (&longest, Some(&longest[..])),
            ("", None),
            ("an", None),
            (&too_long, None),
            ("ann b", None),
            ("ann\0", None),
            ("änn", None),
            // A Kelvin sign folds to `k` elsewhere: not here.
            ("\u{212A}elvin", None),
        ];
        for (text, expected) in cases {
            let name = text.parse::<HandleName>().map(String::from).ok();
            assert_eq!(name.as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn only_folded_bytes_are_a_key() {
        let key = |text: &str| HandleName::from_bytes(&text.to_owned().to_bytes());
        assert_eq!(key("ann"), "ann".parse().ok());
        assert_eq!(key("Ann"), None);
    }
}

mod password {
    use base::accounts::api::{Password, PasswordError};
    use entity::Caller;
    use entity::operation::OperationStep;

    use crate::units::lone::run_scripted;

    #[test]
    fn keyboards_make_no_difference() {
        let cases = [
            ("correct horse", "correct horse"),
            ("Bla\u{30A}bær", "Blåbær"),
            ("\u{1112}\u{1161}\u{11AB}", "한"),
            ("a\u{3000}b\u{A0}c", "a b c"),
            // Compatibility characters stay: ② is no 2, and a wide letter no narrow one.
            ("②Ａ", "②Ａ"),
        ];
        for (typed, expected) in cases {
            let password = Password(typed.into());
            let ran = run_scripted(&Caller::Anyone, [], async |cx| password.hash(&cx).await);
            assert_eq!(ran, Err(OperationStep::HashPassword(expected.to_owned())), "{typed}");
        }
    }

    #[test]
    fn passwords_are_checked() {
        let size = |chars| Err(PasswordError::PasswordSize { chars });
        let cases = [
            ("7 chars".into(), size(7)),
            ("8 chars!".into(), Ok(())),
            ("é".repeat(8), Ok(())),
            ("e\u{301}".repeat(7), size(7)),
            ("비".repeat(128), Ok(())),
            ("비".repeat(129), size(129)),
            // Composes to three characters each.
            ("\u{1D160}".repeat(128), Ok(())),
            ("correct\thorse".into(), Err(PasswordError::PasswordControl)),
            ("correct horse\u{85}".into(), Err(PasswordError::PasswordControl)),
        ];
        for (password, expected) in cases {
            assert_eq!(Password(password.clone()).check(), expected, "{password:?}");
        }
    }
}

mod profile_text {
    use base::accounts::api::{
        ABOUT_CHARS_MAX, LINK_URL_CHARS_MAX, ProfileLink, PutProfile, PutProfileError,
    };
    use entity::Handle;

    use super::active_account;

    fn check(put: PutProfile) -> Result<(), PutProfileError> {
        active_account().turn(|account, cx| account.handle(put, cx))
    }

    fn line(text: &str) -> Result<(), PutProfileError> {
        check(PutProfile { display_name: Some(text.to_owned()), ..PutProfile::default() })
    }

    fn check_paragraphs(text: &str) -> Result<(), PutProfileError> {
        check(PutProfile { about: Some(text.to_owned()), ..PutProfile::default() })
    }

    fn check_url(url: &str) -> Result<(), PutProfileError> {
        let links = vec![ProfileLink { label: "a".to_owned(), url: url.to_owned() }];
        check(PutProfile { links, ..PutProfile::default() })
    }

    #[test]
    fn a_line_takes_every_script() {
        let cases = [
            ("", Ok(())),
            ("Ann", Ok(())),
            ("김철수", Ok(())),
            ("שלום", Ok(())),
            ("\u{200F}مرح", Ok(())),
            // Ten pictures of five characters each.
            (&"👩\u{200D}❤\u{FE0F}\u{200D}".repeat(10), Ok(())),
            ("e\u{301}\u{301}", Ok(())),
            (&"1".repeat(51), Err(PutProfileError::DisplayNameSize { chars: 51 })),
            ("   ", Err(PutProfileError::Blank)),
            ("\u{200B}\u{2060}", Err(PutProfileError::Blank)),
            ("a\nb", Err(PutProfileError::LineBreak)),
            ("a\u{2028}b", Err(PutProfileError::LineBreak)),
            ("a\0b", Err(PutProfileError::ControlCharacter)),
            ("a\u{1B}b", Err(PutProfileError::ControlCharacter)),
        ];
        for (text, expected) in cases {
            assert_eq!(line(text), expected, "{text:?}");
        }
    }

    #[test]
    fn a_text_may_have_paragraphs() {
        assert_eq!(check_paragraphs("I paint.\r\n\r\n나는 그린다.\tשלום"), Ok(()));
        assert_eq!(check_paragraphs(&"語".repeat(ABOUT_CHARS_MAX)), Ok(()));
        let too_long = check_paragraphs(&"語".repeat(ABOUT_CHARS_MAX + 1));
        assert_eq!(too_long, Err(PutProfileError::AboutSize { chars: 501 }));
        assert_eq!(check_paragraphs("\n\n"), Err(PutProfileError::Blank));
        assert_eq!(check_paragraphs("\u{7}bell"), Err(PutProfileError::ControlCharacter));
    }

    #[test]
    fn links_lead_to_web_pages() {
        let cases = [
            ("https://example.org", Ok(())),
            ("HTTP://example.org/a?b#c", Ok(())),
            ("https://ko.wikipedia.org/wiki/새", Ok(())),
            ("javascript:alert(1)", Err(PutProfileError::LinkUrl)),
            ("data:text/html,a", Err(PutProfileError::LinkUrl)),
            ("example.org", Err(PutProfileError::LinkUrl)),
            ("//example.org", Err(PutProfileError::LinkUrl)),
            ("https://ann:secret@example.org", Err(PutProfileError::LinkUrl)),
            ("", Err(PutProfileError::LinkUrl)),
            ("https://example.org/\na", Err(PutProfileError::LineBreak)),
        ];
        for (url, expected) in cases {
            assert_eq!(check_url(url), expected, "{url:?}");
        }
        let long = format!("https://example.org/{}", "a".repeat(LINK_URL_CHARS_MAX));
        assert_eq!(check_url(&long), Err(PutProfileError::LinkUrlSize { chars: 2_068 }));
    }
}

mod reserved {
    use entity::Caller;
    use serde_json::json;

    use crate::world::World;

    #[test]
    fn names_that_mislead_are_reserved() {
        let cases = [
            ("admin", true),
            ("Root", true),
            ("support", true),
            ("roost", true),
            ("operator", true),
            ("system", true),
            ("security", true),
            ("help", true),
            ("api", true),
            ("www", true),
            ("_admin_", true),
            ("ann", false),
            ("adminton", false),
            ("helpful_ann", false),
        ];
        let mut world = World::new(0);
        for (name, expected) in cases {
            let json = json!({ "handle": name, "password": "correct horse" }).to_string();
            let refusal = world.request(&Caller::Anyone, "POST /v2/accounts", &json).err();
            assert_eq!(refusal, expected.then_some((422, "handle_reserved")), "{name}");
        }
    }
}

mod second_factor {
    use base::accounts::api::{
        AdmitSession, BeginSecondFactor, FactorCode, FactorCodeError, FactorCodeOutcome,
        IssueRecoveryCodes, SecondCredential, SessionAdmission, StartSession, TokenDigest,
    };
    use base::accounts::second_factor::TotpKey;
    use entity::digest::sha256;
    use entity::{Handle, Time};

    use super::active_account;

    const KEY: TotpKey = TotpKey([7; 20]);
    const WRONG: Result<(), FactorCodeError> = Err(FactorCodeError::Wrong);

    /// Enters codes one after the other: seconds since 1970, the code, and the expected outcome.
    fn check(cases: &[(u64, &str, Result<(), FactorCodeError>)]) {
        let mut account = active_account();
        account.turn(|it, cx| it.handle(BeginSecondFactor { key: KEY }, cx)).expect("it is active");
        let digests = [b"abcdefgh", b"ijklmnop"].map(|it| TokenDigest(sha256(it))).into();
        let code = FactorCode(KEY.code(1)).digest();
        let issue = IssueRecoveryCodes { code, digests, is_renewal: false };
        assert_eq!(account.turn(|it, cx| it.handle(issue, cx)), Ok(FactorCodeOutcome::Accepted));
        for (row, (seconds, code, expected)) in cases.iter().enumerate() {
            let start = StartSession { digest: TokenDigest([0; 32]), label: String::new() };
            let proof = SecondCredential::Code(FactorCode((*code).to_owned()).digest());
            account.now = Time(seconds * 1_000_000);
            let used = match account.turn(|it, cx| it.handle(AdmitSession { start, proof }, cx)) {
                Ok(SessionAdmission::Started(_)) => Ok(()),
                Ok(SessionAdmission::CodeRefused(refusal)) => Err(refusal),
                other => panic!("row {row}: {other:?}"),
            };
            assert_eq!(used, *expected, "row {row}");
        }
    }

    #[test]
    fn a_code_is_valid_once_and_for_one_step_to_either_side() {
        check(&[
            (300, &KEY.code(8), WRONG),
            (300, &KEY.code(12), WRONG),
            (300, &KEY.code(9), Ok(())),
            (300, &KEY.code(9), WRONG),
            (300, &KEY.code(11), Ok(())),
            (300, &KEY.code(10), WRONG),
            (330, &format!(" {} ", KEY.code(12)), Ok(())),
        ]);
    }

    #[test]
    fn wrong_codes_lock_the_app_but_not_recovery_codes() {
        let locked = |seconds| Err(FactorCodeError::Locked { seconds });
        let (wrong, right) = (KEY.code(1), KEY.code(12));
        let mut cases = vec![(300, &*wrong, WRONG); 5];
        cases.extend([
            (359, &*right, locked(1)),
            (360, &*wrong, WRONG),
            (360, &*right, locked(120)),
            (360, "", WRONG),
            (360, "ABCD EFGH", Ok(())),
            (360, "abcd-efgh", WRONG),
            (360, &*right, Ok(())),
            (360, "ijklmnop", Ok(())),
        ]);
        check(&cases);
    }
}

mod token {
    use base::accounts::api::{SessionId, Token, TokenDigest, TokenSecret, UserId};
    use base::accounts::token::NoToken;
    use entity::Id;

    fn token() -> Token {
        Token { user: UserId(Id(1)), session: SessionId(Id(2)), secret: TokenSecret([0xab; 32]) }
    }

    #[test]
    fn a_token_comes_back_from_its_text() {
        let text = token().to_string();
        assert_eq!(text.len(), 122);
        assert_eq!(text.parse(), Ok(token()));
    }

    #[test]
    fn arbitrary_input_is_the_one_text_of_a_token_or_refused() {
        fuzz::target("token").seeds([token().to_string(), token().digest().to_string()]).run(
            |bytes| {
                let text = String::from_utf8_lossy(bytes);
                if let Ok(token) = text.parse::<Token>() {
                    assert_eq!(token.to_string(), text);
                }
                if let Ok(digest) = text.parse::<TokenDigest>() {
                    assert_eq!(digest.to_string(), text);
                }
            },
        );
    }

    #[test]
    fn other_texts_are_refused() {
        let text = token().to_string();
        let cases = [
            String::new(),
            text.replace("roost_", ""),
            text.replace("roost_", "ROOST_"),
            text.to_uppercase(),
            text[..text.len() - 1].to_owned(),
            format!("{text}0"),
            format!(" {text}"),
            text.replace("ab", "AB"),
            text.replace("00", "uu"),
            format!("roost_{}", "한".repeat(39)),
        ];
        for text in cases {
            assert_eq!(text.parse::<Token>(), Err(NoToken), "{text}");
        }
    }

    #[test]
    fn debug_does_not_show_the_secret() {
        let shown = format!("{:?}", token());
        assert!(shown.contains("Secret(..)"), "{shown}");
        assert!(!shown.contains("171"), "{shown}");
    }
}

mod totp {
    use base::accounts::api::{Password, PasswordHash, Profile, SetUpSecondFactor};
    use base::accounts::second_factor::{TotpKey, step};
    use entity::operation::StepResponse;
    use entity::registry::EncodedOutcome;
    use entity::{Answer, Caller, Data, Id, Operation, Release, Time};

    use super::active_account;
    use crate::units::lone::run_scripted;

    const KEY: TotpKey = TotpKey(*b"12345678901234567890");

    /// Source: RFC 6238, appendix B. A code of 6 digits is the end of one of 8.
    #[test]
    fn codes_match_the_test_vectors() {
        let cases = [
            (59, "94287082"),
            (1_111_111_109, "07081804"),
            (1_111_111_111, "14050471"),
            (1_234_567_890, "89005924"),
            (2_000_000_000, "69279037"),
            (20_000_000_000, "65353130"),
        ];
        for (seconds, expected) in cases {
            assert_eq!(KEY.code(step(Time(seconds * 1_000_000))), expected[2..], "{seconds}");
        }
    }

    #[test]
    fn the_uri_has_the_key_and_an_encoded_issuer() {
        let mut secret = [0; 32];
        secret[..KEY.0.len()].copy_from_slice(&KEY.0);
        let profile = active_account().turn(|it, cx| it.answer(Profile {}, cx)).unwrap();
        let answer = |reply| StepResponse::Answers(vec![EncodedOutcome::Reply(reply)]);
        let done = [
            StepResponse::Secret(secret),
            answer(PasswordHash("hash".into()).encoded(Release::NEWEST)),
            StepResponse::Verified(true),
            answer(profile.encoded(Release::NEWEST)),
            StepResponse::Outcome(EncodedOutcome::Reply(().encoded(Release::NEWEST))),
        ];
        let password = Password("correct horse".into());
        let set_up = SetUpSecondFactor { password, issuer: Some("새 a&b".into()) };
        let ran = run_scripted(&Caller::Account(Id(1)), done, async |cx| set_up.run(&cx).await);
        assert_eq!(
            ran.unwrap().unwrap().uri,
            "otpauth://totp/%EC%83%88%20a%26b:ann?secret=GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ&issuer=%EC%83%88%20a%26b"
        );
    }
}

mod users {
    use base::accounts::api::UserIds;
    use base::accounts::users::USERS_MAX;

    #[test]
    fn ids_are_read_up_to_a_limit() {
        let id = "0000000000000g000000000001";
        let list = |count: usize| vec![id; count].join(",");
        let cases = [
            (list(1), Some(1)),
            (list(USERS_MAX), Some(USERS_MAX)),
            (list(USERS_MAX + 1), None),
            (String::new(), None),
            (format!("{id},"), None),
            (format!("{id} {id}"), None),
        ];
        for (text, expected) in cases {
            assert_eq!(
                text.parse::<UserIds>().ok().map(|it| it.to_string().split(',').count()),
                expected,
                "{text}"
            );
        }
    }
}
