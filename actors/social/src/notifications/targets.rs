//! The devices and addresses of a user: registration, confirmation by a code, and unsubscribing.

use base::accounts::api::{
    LABEL_CHARS_MAX, ListSessions, SessionId, SessionList, SessionsEnded, TokenSecret, UserId,
    VerifySessionError,
};
use base::text::escape_html;
use entity::builtin::prelude::*;
use entity::reply::Content;
use entity::sealing::is_sealed;

use crate::notifications::address::{
    Address, CODE_TTL, Claim, DeliveryTarget, SentCode, TARGETS_MAX, TargetError, TargetId,
    TargetMoved, TargetView, Targets, UnsubscribeToken,
};
use crate::notifications::dispatcher::{
    Cx, Delivery, DeliveryBatch, DeliveryLane, NotificationDispatcher, preferences, remove_target,
    targets,
};
use crate::notifications::inbox::NotificationRow;
use crate::notifications::types::{CODE, DispatcherId, Notice};

/// Most codes that may be tried until another one has to be sent.
const TRIES_MAX: u32 = 5;

/// Whether a code was right. A wrong one is counted, so it is no refusal.
#[data]
#[derive(Copy)]
pub enum TargetCodeOutcome {
    Confirmed,
    /// The code does not match.
    Wrong,
    /// There is no code to try, or too many were wrong, or it is too old.
    Over,
    Unknown,
}

/// Devices and addresses of a user.
#[data(json)]
pub struct TargetList {
    /// In the order of their ids, at most 20.
    pub items: Vec<TargetView>,
}

/// A mail address that gets notifications.
#[data]
pub struct MailTarget {
    /// The address: at most 254 bytes.
    pub address: String,
}

refusals! {
    /// Why there is nothing to do with a device or an address.
    pub UnknownTargetError {
        Unknown => 404 "notification_target_unknown" "You have no such device or address.",
    }

    /// Why a code confirms nothing.
    pub CodeError {
        Unknown => 404 "notification_target_unknown" "You have no such device or address.",
        Wrong => 422 "notification_code_wrong" "The code is another one; look at the latest message.",
        Over => 410 "notification_code_over" "The code has expired, or too many were wrong; add the address again to get another one.",
    }

    /// Why a mail is not unsubscribed from.
    pub UnsubscribeError {
        Unknown => 404 "notification_mail_unknown" "The address gets no notifications from this link any more.",
    }
}

#[handlers(targets)]
impl NotificationDispatcher {
    /// Registers a device or an address. A repeat replaces its label.
    #[command(6)]
    fn add_target(
        &mut self,
        cx: &mut Context,
        address: Address,
        /// The user's name for it: at most 100 characters.
        label: String,
        /// The seed of the confirmation code and of the unsubscribe token.
        secret: TokenSecret,
    ) -> Result<TargetView, TargetError> {
        let address = address.normalized()?;
        let chars = label.chars().count();
        if chars > LABEL_CHARS_MAX {
            return Err(TargetError::Label { chars: chars as u64 });
        }
        let (id, registration) = (address.target(), cx.id());
        let before = cx.get::<Targets>(&id);
        if before.is_none() && targets(cx).len() == TARGETS_MAX {
            return Err(TargetError::Full);
        }
        let is_device = address.of_person().is_none();
        let is_confirmed = is_device || before.as_ref().is_some_and(|it| it.is_confirmed);
        let code = if is_confirmed { None } else { Some(self.codes.next(cx.now())?) };

        // Mails that were sent have the old secret in them.
        let kept = before.as_ref().filter(|it| it.is_confirmed).and_then(DeliveryTarget::secret);
        let secret = kept.unwrap_or(secret).0.to_vec();
        let added_at = before.map_or(cx.now(), |it| it.added_at);
        let target = DeliveryTarget {
            address,
            label,
            secret,
            is_confirmed,
            code,
            added_at,
            registration,
            session_created_at: None,
        };
        cx.put::<Targets>(&id, &target);

        if is_device {
            cx.send(&id, &Claim { user: cx.key().0, registration });
        }
        if target.code.is_some() {
            self.send_code(&target, cx);
        }
        Ok(target.view(id))
    }

    /// Registers a device that ends with a session.
    #[command(30)]
    #[data(release = 5)]
    fn add_session_device(
        &mut self,
        cx: &mut Context,
        add: AddTarget,
        /// Names the session: a refresh changes its id.
        session_created_at: Time,
    ) -> Result<TargetView, TargetError> {
        let view = self.add_target(cx, add.address, add.label, add.secret)?;
        let target = cx.get::<Targets>(&view.target).expect("it was added");
        let session_created_at = Some(session_created_at);
        cx.put::<Targets>(&view.target, &DeliveryTarget { session_created_at, ..target });
        Ok(view)
    }

    /// Removes the devices of a session that was ended, or all devices if all sessions were.
    #[command(31, frees_space)]
    #[data(release = 5)]
    fn end_devices(&mut self, cx: &mut Context, ended: SessionsEnded) {
        let SessionsEnded { session_created_at, ended_at, .. } = ended;
        for (id, target) in targets(cx) {
            let has_ended = match session_created_at {
                Some(_) => target.session_created_at == session_created_at,
                // A new session may have registered a device before this message came.
                None => target.session_created_at.unwrap_or(target.registration.time()) < ended_at,
            };
            if has_ended && target.address.of_person().is_none() {
                remove_target(id, cx);
            }
        }
    }

    /// Tries the code that confirms an address.
    #[command(7)]
    fn try_code(
        &mut self,
        cx: &mut Context,
        target: TargetId,
        /// The code: at most 6 digits.
        code: String,
    ) -> TargetCodeOutcome {
        let Some(row) = cx.get::<Targets>(&target) else { return TargetCodeOutcome::Unknown };
        if row.is_confirmed {
            return TargetCodeOutcome::Confirmed;
        }
        let sent = row.code.filter(|it| cx.now() < it.until && it.tries < TRIES_MAX);
        let Some(sent) = sent.filter(|_| !is_sealed(&row.secret)) else {
            return TargetCodeOutcome::Over;
        };

        let is_confirmed = code == row.code();
        let code = (!is_confirmed).then_some(SentCode { tries: sent.tries + 1, ..sent });
        cx.put::<Targets>(&target, &DeliveryTarget { is_confirmed, code, ..row });
        if is_confirmed { TargetCodeOutcome::Confirmed } else { TargetCodeOutcome::Wrong }
    }

    /// Removes a device or an address: nothing is sent there any more.
    #[command(8, frees_space, json)]
    fn remove_target(
        &mut self,
        cx: &mut Context,
        /// Which one.
        target: TargetId,
    ) -> Result<(), UnknownTargetError> {
        cx.get::<Targets>(&target).ok_or(UnknownTargetError::Unknown)?;
        remove_target(target, cx);
        Ok(())
    }

    #[command(9, frees_space)]
    fn target_moved(&mut self, moved: TargetMoved, cx: &mut Context) {
        let target = cx.get::<Targets>(&moved.target);
        if target.is_some_and(|it| it.registration == moved.registration) {
            cx.remove::<Targets>(&moved.target);
        }
    }

    /// Ends all notifications to a mail address, for the reader of such a mail.
    #[command(10, frees_space)]
    fn stop_mail(
        &mut self,
        cx: &mut Context,
        target: TargetId,
        secret: TokenSecret,
    ) -> Result<(), UnsubscribeError> {
        let row = mail_target(target, &secret, cx)?;
        // The target stays, so that a repeat finds it. To get mails again, the user adds the address again.
        cx.put::<Targets>(&target, &DeliveryTarget { is_confirmed: false, code: None, ..row });
        Ok(())
    }

    /// Asks for the devices and addresses of the user.
    #[query(2, json)]
    fn list_targets(&self, cx: &Context) -> TargetList {
        TargetList { items: targets(cx).into_iter().map(|(id, it)| it.view(id)).collect() }
    }

    /// Returns which mail address a token is for.
    #[query(4)]
    fn read_mail_target(
        &self,
        cx: &Context,
        target: TargetId,
        secret: TokenSecret,
    ) -> Result<MailTarget, UnsubscribeError> {
        let target = mail_target(target, &secret, cx)?;
        let address = target.address.of_person().unwrap_or_default().to_owned();
        Ok(MailTarget { address })
    }
}

impl NotificationDispatcher {
    fn send_code(&mut self, target: &DeliveryTarget, cx: &mut Cx<'_>) {
        let notice = Notice { excerpt: target.code(), ..Notice::new(CODE, CODE) };
        let line = NotificationRow::new(notice, 0, cx.now()).line();
        let delivery =
            DeliveryBatch::urgent(DeliveryLane::Mail, line).delivery(target, &preferences(cx), cx);
        let delivery = Delivery { expires_at: cx.now() + CODE_TTL, ..delivery };
        self.enqueue(&delivery, DeliveryLane::Mail, cx);
    }
}

/// The address that a mail was sent to, for a reader who knows its secret.
fn mail_target(
    id: TargetId,
    secret: &TokenSecret,
    cx: &Cx<'_>,
) -> Result<DeliveryTarget, UnsubscribeError> {
    let is_known = |it: TokenSecret| it.digest().is(&secret.digest());
    let target = cx.get::<Targets>(&id).filter(|it| it.secret().is_some_and(is_known));
    target.ok_or(UnsubscribeError::Unknown)
}

/// Registers a device or an address for notifications. Mail addresses and phone numbers get a code, and nothing else
/// until it is confirmed. A device is removed when the session that has registered it last is ended.
#[operation(errors(TargetError))]
async fn add_address(
    cx: &RequestContext,
    /// Where the user is reached.
    address: Address,
    /// What the user knows it by, at most 100 characters. Empty when not given.
    #[serde(default)]
    #[schemars(length(max = LABEL_CHARS_MAX))]
    label: String,
    /// The session of the request, which the gateway fills in.
    #[schemars(skip)]
    session: Option<SessionId>,
) -> Result<TargetView, Problem> {
    let user = UserId(cx.account()?);
    let address = address.normalized()?;
    let session = session.filter(|_| address.of_person().is_none());
    let add = AddTarget { address, label, secret: TokenSecret(cx.secret().await?) };
    if let Some(session) = session
        && let Some(view) = cx.if_supported(add_device(user, session, add.clone(), cx)).await?
    {
        return Ok(view);
    }
    cx.call(&DispatcherId(user), &add).await
}

async fn add_device(
    user: UserId,
    session: SessionId,
    add: AddTarget,
    cx: &RequestContext,
) -> Result<TargetView, Problem> {
    cx.require::<AddSessionDevice>()?;
    let SessionList { sessions } = cx.ask(&user, &ListSessions {}).await?;
    let own = sessions.iter().find(|it| it.session == session);
    let session_created_at = own.ok_or(VerifySessionError::Invalid)?.created_at;
    let view = cx.call(&DispatcherId(user), &AddSessionDevice { add, session_created_at }).await?;

    // A log-out between the two steps has found no device.
    let SessionList { sessions } = cx.ask(&user, &ListSessions {}).await?;
    if sessions.iter().all(|it| it.created_at != session_created_at) {
        // A refusal means that the target is removed already.
        cx.try_call(&DispatcherId(user), &RemoveTarget { target: view.target }).await?.ok();
    }
    Ok(view)
}

/// Confirms an address with the code that was sent there.
#[operation(errors(CodeError))]
async fn confirm_address(
    cx: &RequestContext,
    /// Which one.
    target: TargetId,
    /// The code: 6 digits.
    code: String,
) -> Result<(), Problem> {
    let dispatcher = DispatcherId(UserId(cx.account()?));
    let code = code.trim().to_owned();
    let outcome = cx.call(&dispatcher, &TryCode { target, code }).await?;
    match outcome {
        TargetCodeOutcome::Confirmed => Ok(()),
        TargetCodeOutcome::Wrong => Err(CodeError::Wrong.into()),
        TargetCodeOutcome::Over => Err(CodeError::Over.into()),
        TargetCodeOutcome::Unknown => Err(CodeError::Unknown.into()),
    }
}

/// An address that gets no more mails.
#[json]
pub struct UnsubscribedAddress {
    /// The address: at most 254 bytes.
    pub unsubscribed: String,
}

/// Ends the notifications to the mail address that a token is for. Mail programs call it with one click.
#[operation(errors(UnsubscribeError))]
async fn unsubscribe(
    cx: &RequestContext,
    /// The token, from the mail.
    token: UnsubscribeToken,
) -> Result<UnsubscribedAddress, Problem> {
    let unsubscribed = token.address(cx).await?;
    let UnsubscribeToken { user, target, secret } = token;
    cx.call(&DispatcherId(user), &StopMail { target, secret }).await?;
    Ok(UnsubscribedAddress { unsubscribed })
}

/// Shows a page with a button that ends the notifications to a mail address. It changes nothing by itself: programs
/// that scan mails open every link.
#[operation(errors(UnsubscribeError))]
async fn ask_to_unsubscribe(
    cx: &RequestContext,
    /// The token, from the mail.
    token: UnsubscribeToken,
) -> Result<Content, Problem> {
    let address = escape_html(&token.address(cx).await?);
    let page = format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width\">\n\
         <meta name=\"referrer\" content=\"no-referrer\">\n<title>Unsubscribe</title>\n\
         <p>Send no more notifications to {address}?</p>\n\
         <form method=\"post\"><button>Unsubscribe</button></form>\n"
    );
    Ok(Content { bytes: page.into_bytes() })
}

impl UnsubscribeToken {
    /// The address that it is for.
    async fn address(&self, cx: &RequestContext) -> Result<String, Problem> {
        let (target, secret) = (self.target, self.secret.clone());
        Ok(cx.ask(&DispatcherId(self.user), &ReadMailTarget { target, secret }).await?.address)
    }
}
