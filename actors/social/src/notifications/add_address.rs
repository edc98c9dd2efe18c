//! Operations that register a device or an address, and confirm it.

use base::accounts::api::{
    LABEL_CHARS_MAX, ListSessions, Secret, SessionId, SessionList, UserId, VerifySessionError,
};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::notifications::api::{
    AddSessionDevice, AddTarget, Address, CodeError, CodeOutcome, DispatcherId, RemoveTarget,
    TargetError, TargetId, TargetView, TryCode,
};

/// Registers a device or an address for notifications. Mail addresses and phone numbers get a code, and nothing else
/// until it is confirmed. A device is removed when the session that has registered it last is ended.
#[data]
pub struct AddAddress {
    /// Where the user is reached.
    pub address: Address,
    /// What the user knows it by, at most 100 characters. Empty when not given.
    #[serde(default)]
    #[schemars(length(max = LABEL_CHARS_MAX))]
    pub label: String,
    /// The session of the request, which the gateway fills in.
    #[schemars(skip)]
    pub session: Option<SessionId>,
}

/// Confirms an address with the code that was sent there.
#[data]
pub struct ConfirmAddress {
    /// Which one.
    pub target: TargetId,
    /// The code: 6 digits.
    pub code: String,
}

impl Operation for AddAddress {
    type Reply = TargetView;

    fn problems() -> Vec<ProblemClass> {
        TargetError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<TargetView, Stop> {
        let user = UserId(cx.account()?);
        let Self { address, label, session } = self.clone();
        let address = address.normalized()?;
        let session = session.filter(|_| address.of_person().is_none());
        let add = AddTarget { address, label, secret: Secret(cx.secret()?) };
        if let Some(session) = session
            && let Some(view) = cx.if_supported(|cx| add_device(user, session, add.clone(), cx))?
        {
            return Ok(view);
        }
        Ok(cx.call(&DispatcherId(user), &add)??)
    }
}

fn add_device(
    user: UserId,
    session: SessionId,
    add: AddTarget,
    cx: &mut Operating<'_>,
) -> Result<TargetView, Stop> {
    cx.require::<AddSessionDevice>()?;
    let SessionList { sessions } = cx.ask(&user, &ListSessions {})??;
    let own = sessions.iter().find(|it| it.session == session);
    let session_created_at = own.ok_or(VerifySessionError::Invalid)?.created_at;
    let view = cx.call(&DispatcherId(user), &AddSessionDevice { add, session_created_at })??;

    // A log-out between the two steps has found no device.
    let SessionList { sessions } = cx.ask(&user, &ListSessions {})??;
    if sessions.iter().all(|it| it.created_at != session_created_at) {
        // A refusal says that it is removed already.
        cx.call(&DispatcherId(user), &RemoveTarget { target: view.target })?.ok();
    }
    Ok(view)
}

impl Operation for ConfirmAddress {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        CodeError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let dispatcher = DispatcherId(UserId(cx.account()?));
        let (target, code) = (self.target, self.code.trim().to_owned());
        let Ok(outcome) = cx.call(&dispatcher, &TryCode { target, code })?;
        match outcome {
            CodeOutcome::Confirmed => Ok(()),
            CodeOutcome::Wrong => Err(CodeError::Wrong.into()),
            CodeOutcome::Over => Err(CodeError::Over.into()),
            CodeOutcome::Unknown => Err(CodeError::Unknown.into()),
        }
    }
}
