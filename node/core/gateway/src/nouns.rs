//! Declarations of commands in the form `NOUN VERB`. A verb calls a route, unless a plugin
//! [defines it](crate::Plugin::verbs).

/// A word of the command line, with its verbs. It is left out if the application has none of them.
#[derive(Clone, Copy, Debug)]
pub struct Noun {
    /// The word, such as `users`.
    pub name: &'static str,
    /// One line of help; none if it extends a command.
    pub about: Option<&'static str>,
    /// Its verbs that call a route, in the order of the help.
    pub verbs: &'static [Verb],
}

/// The second word of a command that calls a route.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct Verb {
    /// The word, such as `list`.
    pub name: &'static str,
    /// The method and path of the route.
    pub route: &'static str,
    /// One line of help, in place of that of its route.
    pub about: Option<&'static str>,
    /// See [`Verb::takes`].
    pub arguments: Option<&'static str>,
    /// The arguments of the example in its help.
    pub example: &'static str,
    /// How the reply of its route is printed.
    pub output: VerbOutput,
    /// Whether it needs `--yes`.
    pub is_irreversible: bool,
}

/// How the reply of a route is printed.
#[derive(Clone, Copy, Debug)]
pub enum VerbOutput {
    /// A line for each field.
    Record,
    /// A table of the items of a list.
    Table {
        /// Fields of an item, separated by spaces. `rule.name` is a field within a field.
        columns: &'static str,
        /// Hint that is printed for an empty list.
        hint: &'static str,
    },
    /// A line of JSON for each item of every page.
    Lines,
    /// A table of what the call has started, as another route lists it just before.
    Consequences {
        /// The path of that list, with the same parameters.
        list: &'static str,
        /// As in [`VerbOutput::Table`].
        columns: &'static str,
        /// The sentence above the table.
        title: &'static str,
    },
}

impl Noun {
    /// A new noun. A command or an earlier noun of this name takes its place.
    pub const fn new(name: &'static str, about: &'static str, verbs: &'static [Verb]) -> Self {
        Self { name, about: Some(about), verbs }
    }

    /// More verbs for a command.
    pub const fn extend(name: &'static str, verbs: &'static [Verb]) -> Self {
        Self { name, about: None, verbs }
    }
}

impl Verb {
    /// Calls a route, such as `PUT /v2/stock/{item}`. The parameters of its path are arguments, and its other fields
    /// are flags. The help comes from their doc comments.
    pub const fn route(name: &'static str, route: &'static str) -> Self {
        Self {
            name,
            route,
            about: None,
            arguments: None,
            example: "",
            output: VerbOutput::Record,
            is_irreversible: false,
        }
    }

    pub const fn about(self, about: &'static str) -> Self {
        Self { about: Some(about), ..self }
    }

    /// Declares its arguments, separated by spaces. `<field>` is a required argument. `field=value` fixes a field, and
    /// `<field:handle>` takes the handle of an account and sends its id.
    pub const fn takes(self, arguments: &'static str) -> Self {
        Self { arguments: Some(arguments), ..self }
    }

    pub const fn example(self, example: &'static str) -> Self {
        Self { example, ..self }
    }

    /// Prints a list with `items` and `next` as a [table](VerbOutput::Table).
    pub const fn table(self, columns: &'static str, hint: &'static str) -> Self {
        Self { output: VerbOutput::Table { columns, hint }, ..self }
    }

    /// Prints a whole list as JSON Lines.
    pub const fn lines(self) -> Self {
        Self { output: VerbOutput::Lines, ..self }
    }

    /// Prints the [consequences](VerbOutput::Consequences) of the call.
    pub const fn consequences(
        self,
        list: &'static str,
        columns: &'static str,
        title: &'static str,
    ) -> Self {
        Self { output: VerbOutput::Consequences { list, columns, title }, ..self }
    }

    /// Refuses to call its route without `--yes`.
    pub const fn irreversible(self) -> Self {
        Self { is_irreversible: true, ..self }
    }
}
