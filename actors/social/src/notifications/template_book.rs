//! Template book entity: the texts that operators have set.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::notifications::api::{
    Category, DeleteTemplate, FindTemplates, Language, ListTemplates, SetTemplate, TEMPLATES_MAX,
    TemplateBooks, TemplateError, TemplateList,
};

/// Most categories that one question is answered for.
const FOUND_MAX: usize = 100;

type Cx<'a> = Context<'a, TemplateBook>;

/// The templates of operators; all of them are in a table.
#[data]
#[derive(Default)]
pub struct TemplateBook {}

impl Entity for TemplateBook {
    type Kind = TemplateBooks;
    type Tables = (Rows<Templates>,);
}

/// Templates by category and language.
pub enum Templates {}

impl Table for Templates {
    const NAME: &'static str = "templates";
    const TAG: u8 = 1;
    type Key = (Category, Language);
    type Row = SetTemplate;
}

impl Handle<SetTemplate> for TemplateBook {
    fn handle(&mut self, template: SetTemplate, cx: &mut Cx<'_>) -> Result<(), TemplateError> {
        template.check()?;
        let key = (template.category.clone(), template.language.clone());
        let is_new = cx.get::<Templates>(&key).is_none();
        if is_new && cx.scan_all::<Templates>(TEMPLATES_MAX).len() == TEMPLATES_MAX {
            return Err(TemplateError::Full);
        }

        cx.put::<Templates>(&key, &template);
        Ok(())
    }
}

impl Handle<DeleteTemplate> for TemplateBook {
    fn handle(&mut self, delete: DeleteTemplate, cx: &mut Cx<'_>) -> Result<(), TemplateError> {
        let key = (delete.category, delete.language);
        cx.get::<Templates>(&key).ok_or(TemplateError::Unknown)?;
        cx.remove::<Templates>(&key);
        Ok(())
    }
}

impl Answer<FindTemplates> for TemplateBook {
    fn answer(&self, find: FindTemplates, cx: &Cx<'_>) -> Result<TemplateList, Never> {
        let categories = find.categories.into_iter().take(FOUND_MAX);
        let keys = categories.map(|category| (category, find.language.clone()));
        Ok(TemplateList { items: keys.filter_map(|it| cx.get::<Templates>(&it)).collect() })
    }
}

impl Answer<ListTemplates> for TemplateBook {
    fn answer(&self, _: ListTemplates, cx: &Cx<'_>) -> Result<TemplateList, Never> {
        let rows = cx.scan_all::<Templates>(TEMPLATES_MAX).into_iter();
        Ok(TemplateList { items: rows.map(|(_, template)| template).collect() })
    }
}
