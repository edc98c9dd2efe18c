//! Devices and addresses of a dispatcher. Mail addresses and phone numbers are confirmed by a code.

use std::time::Duration;

use base::accounts::api::{LABEL_CHARS_MAX, Secret, SessionsEnded, UserId};
use entity::digest::sha256;
use entity::sealing::{Credentials, is_sealed};
use entity::{Answer, Handle, Id, Never, Table, Time, data};

use crate::notifications::api::{
    AddTarget, Address, CODE_TTL, Channel, Claim, CodeOutcome, Delivery, GiveUp, ListTargets,
    MailTarget, Notice, ReadMailTarget, RemoveTarget, StopMail, TARGETS_MAX, TargetError, TargetId,
    TargetList, TargetMoved, TargetView, TryCode, UnknownTargetError, UnsubscribeError,
};
use crate::notifications::dispatcher::{Cx, Dispatcher, preferences};
use crate::notifications::item::Item;
use crate::notifications::lanes::{DeliveryBatch, DeliveryLane};
use crate::notifications::old_layouts::TargetV2;
use crate::notifications::template::CODE;
use crate::notifications::unsubscribe::{PATH, UnsubscribeToken};

/// Most codes that are sent for a user within a day: strangers must not get mails without end.
pub(super) const CODES_MAX: u32 = 10;

/// Most codes that may be tried until another one has to be sent.
const TRIES_MAX: u32 = 5;

/// Codes have 6 digits.
const CODES: u64 = 1_000_000;

const DAY: Duration = Duration::from_hours(24);

/// Devices and addresses of the user.
pub enum Targets {}

impl Table for Targets {
    const NAME: &'static str = "targets";
    const TAG: u8 = 3;
    type Key = TargetId;
    type Row = Target;
    const CREDENTIALS: Credentials<Target> = Some(|row, visit| match &mut row.address {
        Address::WebPush { auth, .. } => visit("Web Push subscription", auth),
        Address::Mail { .. } | Address::Phone { .. } => visit("address secret", &mut row.secret),
        // A device token is of no use without the operator's key for that service.
        Address::Apns { .. } | Address::Fcm { .. } => {}
    });
}

/// A device or an address.
#[data(secret, version = 3, release = 5, previous = TargetV2)]
pub struct Target {
    pub(super) address: Address,
    pub(super) label: String,
    /// What the code and the token for unsubscribing are made of.
    pub(super) secret: Vec<u8>,
    pub(super) is_confirmed: bool,
    pub(super) code: Option<SentCode>,
    pub(super) added_at: Time,
    /// Tells the registrations of a device apart: the latest counts.
    pub(super) registration: Id,
    /// The `created_at` of the session that has registered a device last. A JWT or a key has no session.
    pub(super) session_created_at: Option<Time>,
}

/// Registers a device that ends with a session.
#[data(release = 5)]
pub struct AddSessionDevice {
    /// The device.
    pub add: AddTarget,
    /// Names the session: a refresh changes its id.
    pub session_created_at: Time,
}

/// Removes the devices of a session that was ended, or all devices if all sessions were.
#[data(release = 5)]
pub struct EndDevices {
    /// What has ended.
    pub ended: SessionsEnded,
}

/// A code that was sent.
#[data]
#[derive(Copy)]
pub struct SentCode {
    until: Time,
    tries: u32,
}

/// Codes that were sent within a day.
#[data]
#[derive(Copy, Default)]
pub struct SentCodes {
    since: Time,
    count: u32,
}

impl Target {
    fn view(self, target: TargetId) -> TargetView {
        let Self { address, label, is_confirmed, added_at, .. } = self;
        let (channel, address) = (address.channel(), address.of_person().map(str::to_owned));
        TargetView { target, channel, label, address, is_confirmed, created_at: added_at }
    }

    /// Whether notifications are sent to it.
    pub(super) fn is_usable(&self) -> bool {
        let is_locked = matches!(&self.address, Address::WebPush { auth, .. } if is_sealed(auth));
        self.is_confirmed && !is_locked
    }

    /// The secret of an address, unless it is locked. That of a device is not sealed, so it must open nothing.
    fn secret(&self) -> Option<Secret> {
        self.address.of_person().and(self.secret[..].try_into().ok()).map(Secret)
    }

    fn code(&self) -> String {
        let digest = sha256(&[b"code", &self.secret[..]].concat());
        let number = u64::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes"));
        format!("{:06}", number % CODES)
    }

    /// The path that ends the mails to it, for those who read them.
    pub(super) fn unsubscribe(&self, user: UserId) -> Option<String> {
        let is_mail = self.is_confirmed && self.address.channel() == Channel::Mail;
        let (target, secret) = (self.address.target(), self.secret()?);
        let token = UnsubscribeToken { user, target, secret };
        is_mail.then(|| PATH.replace("{token}", &token.to_string()))
    }
}

impl Handle<AddTarget> for Dispatcher {
    fn handle(&mut self, add: AddTarget, cx: &mut Cx<'_>) -> Result<TargetView, TargetError> {
        let AddTarget { address, label, secret } = add;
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
        let kept = before.as_ref().filter(|it| it.is_confirmed).and_then(Target::secret);
        let secret = kept.unwrap_or(secret).0.to_vec();
        let added_at = before.map_or(cx.now(), |it| it.added_at);
        let target = Target {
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
}

impl Handle<AddSessionDevice> for Dispatcher {
    fn handle(
        &mut self,
        device: AddSessionDevice,
        cx: &mut Cx<'_>,
    ) -> Result<TargetView, TargetError> {
        let view = self.handle(device.add, cx)?;
        let target = cx.get::<Targets>(&view.target).expect("it was added");
        let session_created_at = Some(device.session_created_at);
        cx.put::<Targets>(&view.target, &Target { session_created_at, ..target });
        Ok(view)
    }
}

impl Handle<EndDevices> for Dispatcher {
    fn handle(&mut self, end: EndDevices, cx: &mut Cx<'_>) -> Result<(), Never> {
        let SessionsEnded { session_created_at, ended_at, .. } = end.ended;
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
        Ok(())
    }
}

impl Handle<TryCode> for Dispatcher {
    fn handle(&mut self, tried: TryCode, cx: &mut Cx<'_>) -> Result<CodeOutcome, Never> {
        let Some(target) = cx.get::<Targets>(&tried.target) else {
            return Ok(CodeOutcome::Unknown);
        };
        if target.is_confirmed {
            return Ok(CodeOutcome::Confirmed);
        }
        let code = target.code.filter(|it| cx.now() < it.until && it.tries < TRIES_MAX);
        let Some(code) = code.filter(|_| !is_sealed(&target.secret)) else {
            return Ok(CodeOutcome::Over);
        };

        let is_confirmed = tried.code == target.code();
        let code = SentCode { tries: code.tries + 1, ..code };
        let code = (!is_confirmed).then_some(code);
        cx.put::<Targets>(&tried.target, &Target { is_confirmed, code, ..target });
        Ok(if is_confirmed { CodeOutcome::Confirmed } else { CodeOutcome::Wrong })
    }
}

impl Handle<RemoveTarget> for Dispatcher {
    fn handle(&mut self, remove: RemoveTarget, cx: &mut Cx<'_>) -> Result<(), UnknownTargetError> {
        cx.get::<Targets>(&remove.target).ok_or(UnknownTargetError::Unknown)?;
        remove_target(remove.target, cx);
        Ok(())
    }
}

impl Handle<TargetMoved> for Dispatcher {
    fn handle(&mut self, moved: TargetMoved, cx: &mut Cx<'_>) -> Result<(), Never> {
        let target = cx.get::<Targets>(&moved.target);
        if target.is_some_and(|it| it.registration == moved.registration) {
            cx.remove::<Targets>(&moved.target);
        }
        Ok(())
    }
}

impl Handle<StopMail> for Dispatcher {
    fn handle(&mut self, stop: StopMail, cx: &mut Cx<'_>) -> Result<(), UnsubscribeError> {
        let target = mail_target(stop.target, &stop.secret, cx)?;
        // It stays, so that a repeat finds it. To get mails again, the user adds it again.
        cx.put::<Targets>(&stop.target, &Target { is_confirmed: false, code: None, ..target });
        Ok(())
    }
}

impl Answer<ListTargets> for Dispatcher {
    fn answer(&self, _: ListTargets, cx: &Cx<'_>) -> Result<TargetList, Never> {
        Ok(TargetList { items: targets(cx).into_iter().map(|(id, it)| it.view(id)).collect() })
    }
}

impl Answer<ReadMailTarget> for Dispatcher {
    fn answer(&self, asked: ReadMailTarget, cx: &Cx<'_>) -> Result<MailTarget, UnsubscribeError> {
        let target = mail_target(asked.target, &asked.secret, cx)?;
        let address = target.address.of_person().unwrap_or_default().to_owned();
        Ok(MailTarget { address })
    }
}

impl Dispatcher {
    fn send_code(&mut self, target: &Target, cx: &mut Cx<'_>) {
        let notice = Notice { excerpt: target.code(), ..Notice::new(CODE, CODE) };
        let line = Item::new(notice, 0, cx.now()).line();
        let delivery =
            DeliveryBatch::urgent(DeliveryLane::Mail, line).delivery(target, &preferences(cx), cx);
        let delivery = Delivery { expires_at: cx.now() + CODE_TTL, ..delivery };
        self.enqueue(&delivery, DeliveryLane::Mail, cx);
    }
}

impl SentCodes {
    /// Counts another code, unless there were too many.
    fn next(&mut self, now: Time) -> Result<SentCode, TargetError> {
        if now >= self.since + DAY {
            *self = Self { since: now, count: 0 };
        }
        if self.count == CODES_MAX {
            return Err(TargetError::Codes);
        }
        self.count += 1;
        Ok(SentCode { until: now + CODE_TTL, tries: 0 })
    }
}

/// All devices and addresses.
pub(super) fn targets(cx: &Cx<'_>) -> Vec<(TargetId, Target)> {
    cx.scan_all::<Targets>(TARGETS_MAX)
}

/// The address that a mail was sent to, for a reader who knows its secret.
fn mail_target(id: TargetId, secret: &Secret, cx: &Cx<'_>) -> Result<Target, UnsubscribeError> {
    let is_known = |it: Secret| it.digest().is(&secret.digest());
    let target = cx.get::<Targets>(&id).filter(|it| it.secret().is_some_and(is_known));
    target.ok_or(UnsubscribeError::Unknown)
}

/// Removes a device or an address, and tells the device that it has no account.
pub(super) fn remove_target(id: TargetId, cx: &mut Cx<'_>) {
    let Some(target) = cx.get::<Targets>(&id) else { return };
    cx.remove::<Targets>(&id);
    if target.address.of_person().is_none() {
        cx.send(&id, &GiveUp { registration: target.registration });
    }
}
