//! Identity entity: leads from a subject of an issuer to its account, and holds its one ticket and its spent nonces.

use base::accounts::api::UserId;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Id, Never, Table, Time, data};

use crate::identities::api::{
    AddIdentity, ExpireTicket, ForgetNonce, Identities, IdentityError, IdentityOwnerId,
    IssueTicket, LinkTicket, NonceError, NoteRegistration, ReadIdentityUser, ReadRegistration,
    ReadTicket, ReleaseIdentity, RestoreTicket, SpendNonce, TICKET_TTL, Ticket, TradeTicket,
    UseTicket,
};

type Cx<'a> = Context<'a, Identity>;

/// An identity.
#[data]
#[derive(Default)]
pub(super) struct Identity {
    user: Option<UserId>,
    /// With its expiry.
    ticket: Option<(IssueTicket, Time)>,
}

impl Entity for Identity {
    type Kind = Identities;
    type Tables = (Rows<Nonces>, Rows<Registrations>);
}

/// The spent nonces, each with the time at which it is forgotten.
pub(super) enum Nonces {}

impl Table for Nonces {
    const NAME: &'static str = "nonces";
    const TAG: u8 = 1;
    type Key = Id;
    type Row = Time;
}

/// The latest registration that is not completed; one row at most.
pub(super) enum Registrations {}

impl Table for Registrations {
    const NAME: &'static str = "registrations";
    const TAG: u8 = 2;
    type Key = ();
    type Row = NoteRegistration;
}

impl Handle<NoteRegistration> for Identity {
    fn handle(&mut self, note: NoteRegistration, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.put::<Registrations>(&(), &note);
        Ok(())
    }
}

impl Answer<ReadRegistration> for Identity {
    fn answer(&self, _: ReadRegistration, cx: &Cx<'_>) -> Result<NoteRegistration, IdentityError> {
        cx.get::<Registrations>(&()).ok_or(IdentityError::Unlinked)
    }
}

impl Handle<IssueTicket> for Identity {
    fn handle(&mut self, issue: IssueTicket, cx: &mut Cx<'_>) -> Result<(), Never> {
        let expires_at = cx.now() + TICKET_TTL;
        self.ticket = Some((issue, expires_at));
        cx.wake_at(expires_at, &ExpireTicket {});
        Ok(())
    }
}

impl Handle<UseTicket> for Identity {
    fn handle(&mut self, it: UseTicket, cx: &mut Cx<'_>) -> Result<Ticket, IdentityError> {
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
}

impl Handle<LinkTicket> for Identity {
    fn handle(&mut self, link: LinkTicket, cx: &mut Cx<'_>) -> Result<(), IdentityError> {
        let user = link.0.user;
        let ticket = self.handle(link.0, cx)?;
        let add = AddIdentity(ticket.issued.shown.clone());
        cx.send_or(&IdentityOwnerId(user), &add, &RestoreTicket { ticket, user });
        Ok(())
    }
}

impl Handle<RestoreTicket> for Identity {
    fn handle(&mut self, restore: RestoreTicket, cx: &mut Cx<'_>) -> Result<(), Never> {
        let RestoreTicket { ticket, user } = restore;
        // A later ticket may have been issued, or used for another account.
        if self.user == Some(user) {
            self.user = ticket.user;
            if self.ticket.is_none() && cx.now() < ticket.expires_at {
                self.ticket = Some((ticket.issued, ticket.expires_at));
            }
        }
        Ok(())
    }
}

impl Handle<TradeTicket> for Identity {
    fn handle(&mut self, trade: TradeTicket, cx: &mut Cx<'_>) -> Result<(), IdentityError> {
        let owner = IdentityOwnerId(trade.used.user);
        self.handle(trade.used, cx)?;
        cx.send(&owner, &trade.password);
        Ok(())
    }
}

impl Handle<ExpireTicket> for Identity {
    fn handle(&mut self, _: ExpireTicket, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.ticket.take_if(|it| it.1 <= cx.now());
        Ok(())
    }
}

impl Handle<ReleaseIdentity> for Identity {
    fn handle(&mut self, release: ReleaseIdentity, _: &mut Cx<'_>) -> Result<(), Never> {
        self.user.take_if(|it| *it == release.0);
        Ok(())
    }
}

impl Handle<SpendNonce> for Identity {
    fn handle(&mut self, spend: SpendNonce, cx: &mut Cx<'_>) -> Result<(), NonceError> {
        if cx.get::<Nonces>(&spend.nonce).is_some() {
            return Err(NonceError::Spent);
        }
        cx.put::<Nonces>(&spend.nonce, &spend.until);
        cx.wake_at(spend.until, &ForgetNonce(spend.nonce));
        Ok(())
    }
}

impl Handle<ForgetNonce> for Identity {
    fn handle(&mut self, forget: ForgetNonce, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.remove::<Nonces>(&forget.0);
        Ok(())
    }
}

impl Answer<ReadIdentityUser> for Identity {
    fn answer(&self, _: ReadIdentityUser, _: &Cx<'_>) -> Result<UserId, IdentityError> {
        self.user.ok_or(IdentityError::Unlinked)
    }
}

impl Answer<ReadTicket> for Identity {
    fn answer(&self, read: ReadTicket, cx: &Cx<'_>) -> Result<Ticket, IdentityError> {
        let ticket = self.ticket.clone().filter(|it| it.0.digest.is(&read.0) && cx.now() < it.1);
        let (issued, expires_at) = ticket.ok_or(IdentityError::Ticket)?;
        Ok(Ticket { issued, expires_at, user: self.user })
    }
}
