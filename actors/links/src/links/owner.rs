//! Owner entity: index of one user's links.

use base::closing::go_on;
use base::page::page;
use entity::digest::sha256;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Id, Never, Table, data};

use crate::links::api::{
    Abandon, AbandonAll, FindTarget, Forget, FoundLink, LinkList, LinkOwners, ListLinks, Note,
};
use crate::links::code::LinkCode;
use crate::links::target::Target;

/// Most links deleted by one command.
const PAGE: usize = 100;

/// A user as the owner of links. All of it is in tables.
#[data]
#[derive(Default)]
pub struct Owner {}

impl Entity for Owner {
    type Kind = LinkOwners;
    type Tables = (Rows<Codes>, Rows<Targets>);
}

/// Links by the order in which they were made.
pub enum Codes {}

impl Table for Codes {
    const NAME: &'static str = "codes";
    const TAG: u8 = 1;
    type Key = Id;
    type Row = LinkCode;
}

/// The latest link to each address, by a digest of the address.
pub enum Targets {}

impl Table for Targets {
    const NAME: &'static str = "targets";
    const TAG: u8 = 2;
    type Key = u128;
    type Row = OwnedLink;
}

/// One of the user's links.
#[data]
pub struct OwnedLink {
    link: Id,
    code: LinkCode,
}

fn digest(target: &Target) -> u128 {
    let digest = sha256(target.0.as_bytes());
    u128::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes"))
}

impl Handle<Note> for Owner {
    fn handle(&mut self, note: Note, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Note { link, code, target } = note;
        cx.put::<Codes>(&link, &code);
        cx.put::<Targets>(&digest(&target), &OwnedLink { link, code });
        Ok(())
    }
}

impl Handle<Forget> for Owner {
    fn handle(&mut self, forget: Forget, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Forget { link, target, is_deleted } = forget;
        let target = digest(&target);
        // A later link may lead there, too.
        if cx.get::<Targets>(&target).is_some_and(|it| it.link == link) {
            cx.remove::<Targets>(&target);
        }
        if is_deleted {
            cx.remove::<Codes>(&link);
        }
        Ok(())
    }
}

impl Handle<AbandonAll> for Owner {
    fn handle(&mut self, all: AbandonAll, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let links = cx.scan_all::<Codes>(PAGE);
        for (link, code) in &links {
            cx.remove::<Codes>(link);
            // The link answers where it has led, which is then forgotten, too.
            cx.send(code, &Abandon {});
        }

        go_on(!links.is_empty(), all.is_last, |is_last| AbandonAll { is_last }, cx);
        Ok(())
    }
}

impl Answer<ListLinks> for Owner {
    fn answer(&self, asked: ListLinks, cx: &Context<'_, Self>) -> Result<LinkList, Never> {
        let items_max = asked.limit.items();
        let rows = cx.scan_back::<Codes>(&asked.cursor.unwrap_or(Id::MAX), items_max + 1);
        let (rows, next) = page(rows, items_max);
        Ok(LinkList { codes: rows.into_iter().map(|(_, code)| code).collect(), next })
    }
}

impl Answer<FindTarget> for Owner {
    fn answer(&self, asked: FindTarget, cx: &Context<'_, Self>) -> Result<FoundLink, Never> {
        let found = cx.get::<Targets>(&digest(&asked.target));
        Ok(FoundLink { code: found.map(|it| it.code) })
    }
}
