//! Rule book entity: the rules that operators have set while the cluster ran.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::limits::api::{
    DeleteLimit, DeleteLimitError, ListRules, RULES_MAX, RuleBooks, RuleList, SetLimit,
    SetLimitError,
};
use crate::limits::rule::LimitName;

/// The rules of operators; all of them are in a table.
#[data]
#[derive(Default)]
pub struct RuleBook {}

impl Entity for RuleBook {
    type Kind = RuleBooks;
    type Tables = (Rows<Kept>,);
}

/// Rules by name.
pub enum Kept {}

impl Table for Kept {
    const NAME: &'static str = "rules";
    const TAG: u8 = 1;
    type Key = LimitName;
    type Row = SetLimit;
}

impl Handle<SetLimit> for RuleBook {
    fn handle(&mut self, rule: SetLimit, cx: &mut Context<'_, Self>) -> Result<(), SetLimitError> {
        rule.check()?;
        let is_new = cx.get::<Kept>(&rule.name).is_none();
        if is_new && cx.scan_all::<Kept>(RULES_MAX).len() == RULES_MAX {
            return Err(SetLimitError::TooMany);
        }

        cx.put::<Kept>(&rule.name, &rule);
        Ok(())
    }
}

impl Handle<DeleteLimit> for RuleBook {
    fn handle(
        &mut self,
        DeleteLimit { name }: DeleteLimit,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), DeleteLimitError> {
        if cx.get::<Kept>(&name).is_none() {
            return Err(DeleteLimitError::Unknown);
        }

        cx.remove::<Kept>(&name);
        Ok(())
    }
}

impl Answer<ListRules> for RuleBook {
    fn answer(&self, _: ListRules, view: &Context<'_, Self>) -> Result<RuleList, Never> {
        let rules = view.scan_all::<Kept>(RULES_MAX);
        Ok(RuleList { rules: rules.into_iter().map(|(_, rule)| rule).collect() })
    }
}
