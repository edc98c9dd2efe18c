//! Identity entity: leads from a subject of an issuer to its account, and holds its one ticket and its spent nonces.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::identities::types::{
    AddIdentity, ForgetNonce, IdentityError, IdentityId, IdentityOwnerId, IssueTicket, LinkTicket,
    NonceError, NoteRegistration, ReadTicket, ReleaseIdentity, SetTemporaryPassword, TICKET_TTL,
    Ticket, UseTicket,
};

type Cx<'a> = Context<'a, Identity>;

/// An identity.
#[data(json)]
#[derive(Default)]
pub struct Identity {
    user: Option<UserId>,
    /// With its expiry.
    ticket: Option<(IssueTicket, Time)>,
}

tables! {
    /// The spent nonces, each with the time at which it is forgotten.
    1: pub(super) Nonces "nonces": Id => Time;
    /// The latest registration that is not completed; one row at most.
    2: pub(super) Registrations "registrations": () => NoteRegistration;
}

#[actor("identities.identity", key = IdentityId, tables(Nonces, Registrations))]
impl Identity {
    #[command(7)]
    fn note_registration(&mut self, note: NoteRegistration, cx: &mut Context) {
        cx.put::<Registrations>(&(), &note);
    }

    /// Asks for the registration that the identity has begun and not completed.
    #[query(2)]
    fn read_registration(&self, cx: &Context) -> Result<NoteRegistration, IdentityError> {
        cx.get::<Registrations>(&()).ok_or(IdentityError::Unlinked)
    }

    #[command(1, frees_space)]
    fn issue_ticket(&mut self, issue: IssueTicket, cx: &mut Context) {
        let expires_at = cx.now() + TICKET_TTL;
        self.ticket = Some((issue, expires_at));
        cx.wake_at(expires_at, &ExpireTicket {});
    }

    #[command(2, frees_space)]
    fn use_ticket(&mut self, it: UseTicket, cx: &mut Context) -> Result<Ticket, IdentityError> {
        let ticket = self.answer(ReadTicket(it.digest), cx)?;
        self.user = Some(it.user);
        if cx.get::<Registrations>(&()).is_some() {
            cx.remove::<Registrations>(&());
        }
        if !probe::mutant!(TicketReusable) {
            self.ticket = None;
        }
        Ok(ticket)
    }

    #[command(8)]
    fn link_ticket(&mut self, link: LinkTicket, cx: &mut Context) -> Result<(), IdentityError> {
        let user = link.0.user;
        let ticket = self.handle(link.0, cx)?;
        let add = AddIdentity(ticket.issued.shown.clone());
        cx.send_or(&IdentityOwnerId(user), &add, &RestoreTicket { ticket, user });
        Ok(())
    }

    /// Undoes a [`LinkTicket`] that the account has refused, or the [`UseTicket`] of an account that has not opened.
    #[command(9)]
    #[data(json, release = 5)]
    fn restore_ticket(
        &mut self,
        cx: &mut Context,
        /// The ticket as it was.
        ticket: Ticket,
        /// The account that it was used for.
        user: UserId,
    ) {
        // A later ticket may have been issued, or used for another account.
        if self.user == Some(user) {
            self.user = ticket.user;
            if self.ticket.is_none() && cx.now() < ticket.expires_at {
                self.ticket = Some((ticket.issued, ticket.expires_at));
            }
        }
    }

    /// As [`UseTicket`], and gives the account a temporary password.
    #[command(10, frees_space)]
    #[data(release = 5)]
    fn trade_ticket(
        &mut self,
        cx: &mut Context,
        /// The ticket and its account.
        used: UseTicket,
        /// The temporary password.
        password: SetTemporaryPassword,
    ) -> Result<(), IdentityError> {
        let owner = IdentityOwnerId(used.user);
        self.handle(used, cx)?;
        cx.send(&owner, &password);
        Ok(())
    }

    /// Forgets a ticket that has expired. The identity sends this to itself.
    #[command(3, frees_space)]
    fn expire_ticket(&mut self, cx: &mut Context) {
        self.ticket.take_if(|it| it.1 <= cx.now());
    }

    #[command(4, frees_space)]
    fn release_identity(&mut self, release: ReleaseIdentity) {
        self.user.take_if(|it| *it == release.0);
    }

    /// Notes the nonce of a native app's ID token, so that the token counts once.
    #[command(5, frees_space)]
    fn spend_nonce(
        &mut self,
        cx: &mut Context,
        /// 128 bits of the digest of the nonce.
        nonce: Id,
        /// When no node accepts the token any more.
        until: Time,
    ) -> Result<(), NonceError> {
        if cx.get::<Nonces>(&nonce).is_some() {
            return Err(NonceError::Spent);
        }
        cx.put::<Nonces>(&nonce, &until);
        cx.wake_at(until, &ForgetNonce(nonce));
        Ok(())
    }

    #[command(6, frees_space)]
    fn forget_nonce(&mut self, forget: ForgetNonce, cx: &mut Context) {
        cx.remove::<Nonces>(&forget.0);
    }

    /// Asks for the account that has linked the identity last.
    #[query(3)]
    fn read_identity_user(&self) -> Result<UserId, IdentityError> {
        self.user.ok_or(IdentityError::Unlinked)
    }

    #[query(1)]
    fn read_ticket(&self, read: ReadTicket, cx: &Context) -> Result<Ticket, IdentityError> {
        let ticket = self.ticket.clone().filter(|it| it.0.digest.is(&read.0) && cx.now() < it.1);
        let (issued, expires_at) = ticket.ok_or(IdentityError::Ticket)?;
        Ok(Ticket { issued, expires_at, user: self.user })
    }
}
