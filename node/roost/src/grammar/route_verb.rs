//! Verbs that call a route. Their arguments, flags and help come from the route's schema, and its reply is printed as
//! text or JSON.

use std::io::{self, Write};

use clap::builder::{PossibleValuesParser, StringValueParser, TypedValueParser};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, value_parser};
use client::operate::options::{ClientOptions, hint, print, read_input};
use client::operate::pages::{PAGE_ITEMS_MAX, PageRequest, items_of, read_pages};
use client::operate::table::{TextTable, escaped, or_dash};
use entity::Route;
use entity::route::Access;
use gateway::nouns::{Verb, VerbOutput};
use gateway::plugin::BoxError;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

/// Most items of a table, which is held in memory.
const TABLE_ITEMS_MAX: i64 = 100_000;

/// Characters that a URL has to escape. Source: RFC 3986, 2.3.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// A verb with its route.
pub(crate) struct RouteVerb<'a> {
    verb: &'a Verb,
    route: &'a Route,
    schema: Value,
}

impl<'a> RouteVerb<'a> {
    pub(super) fn new(verb: &'a Verb, route: &'a Route) -> Self {
        let settings = SchemaSettings::draft2020_12().with(|it| it.inline_subschemas = true);
        Self { verb, route, schema: (route.fields)(&mut settings.into_generator()).to_value() }
    }

    /// Defines the verb, with an example that begins with `words`.
    pub(super) fn define(&self, words: &str) -> Command {
        let mut command = Command::new(self.verb.name);
        let positional = self.shaped().filter_map(|it| it.strip_prefix('<')?.strip_suffix('>'));
        for name in self.route.parts().chain(positional) {
            let shown = name.rsplit(['.', ':']).next().unwrap_or(name).to_uppercase();
            let argument = Arg::new(id(name)).value_name(&*shown.leak()).value_parser(segment);
            let help = summary(&self.schema["properties"][name]);
            command = command.arg(argument.required(true).help(help));
        }
        for (name, schema) in self.flags() {
            let mut flag = flag(id(name), name, schema);
            if self.schema["required"].as_array().is_some_and(|it| it.iter().any(|it| it == name)) {
                let help = format!("{} [required]", flag.get_help().cloned().unwrap_or_default());
                flag = flag.required_unless_present("input").help(help);
            }
            command = command.arg(flag);
        }
        command = ClientOptions::augment_args(command.args(self.own_flags()));
        if self.route.access == Access::Account {
            let refuse = |_: &str| Err::<std::path::PathBuf, _>("it takes the token of an account");
            command = command
                .mut_arg("config", |it| it.hide(true).value_parser(refuse))
                .mut_arg("token_file", |it| {
                    it.help("File with the token of the account, in place of the login")
                });
        }
        let (about, Route { method, path, .. }) = (summary(&self.schema), self.route);
        let example = format!("{words} {}", self.verb.example);
        command
            .about(about.split(". ").next().unwrap_or_default().to_owned())
            .long_about(about)
            .after_help(format!(
                "Examples:\n{}\n\nIt calls {} {path}.",
                example.trim_end(),
                method.name()
            ))
    }

    /// The flags that do not correspond to fields of the route.
    fn own_flags(&self) -> Vec<Arg> {
        let named = |name, help| Arg::new(name).long(name).help(help);
        let input =
            named("input", "JSON file with the fields, or - for standard input. Flags override it");
        let is_needless = !self.route.method.has_body() || self.flags().next().is_none();
        let mut flags = vec![input.value_name("FILE").hide(is_needless)];
        if matches!(self.verb.output, VerbOutput::Table { .. }) {
            let limit =
                named("limit", "Most items to print").value_name("COUNT").default_value("1000");
            flags.push(limit.value_parser(value_parser!(u32).range(1..=TABLE_ITEMS_MAX)));
            let cursor = named("cursor", "Continues an earlier list").value_name("CURSOR");
            flags.push(cursor.allow_hyphen_values(true));
        }
        if self.verb.is_irreversible {
            let yes = named("yes", "Confirms that this cannot be undone");
            flags.push(yes.action(ArgAction::SetTrue).required(true));
        }
        flags
    }

    /// Calls the route, and prints its reply.
    pub(crate) async fn run(&self, given: &ArgMatches) -> Result<(), BoxError> {
        let (client, mut fields) = (ClientOptions::from_arg_matches(given)?, self.fields(given)?);
        if self.route.access == Access::Account {
            client.connect_as_account()?;
        }
        for field in self.shaped().filter_map(|it| it.strip_prefix('<')?.strip_suffix(":handle>")) {
            let user = field.split('.').fold(&mut fields, |it, name| &mut it[name]);
            let path = format!("/v2/handles/{}", encoded(user));
            *user = client.request("GET".parse()?, path, None).await?["user"].take();
        }
        let path = self.filled(self.route.path, given);
        match self.verb.output {
            VerbOutput::Record => {
                let reply = self.send(&client, &path, &fields).await?;
                print(&client, &reply, &record(&reply));
            }
            VerbOutput::Consequences { list, columns, title } => {
                let list = format!("{}?limit={PAGE_ITEMS_MAX}", self.filled(list, given));
                let listed = client.request("GET".parse()?, list, None).await;
                let reply = self.send(&client, &path, &fields).await?;
                // A node of the previous release may lack the list.
                let shown = match listed {
                    Ok(page) => consequences(&page, columns, title),
                    Err(error) => format!("Done. The list of what follows failed: {error}"),
                };
                print(&client, &reply, &shown);
            }
            VerbOutput::Table { columns, hint: remedy } => {
                let limit = *given.get_one::<u32>("limit").expect("it has a default") as usize;
                fields["cursor"] = json!(given.get_one::<String>("cursor"));
                let get = async |page: PageRequest| {
                    if !page.cursor.is_null() {
                        fields["cursor"] = page.cursor;
                    }
                    fields["limit"] = json!(page.limit.filter(|_| self.has_field("limit")));
                    self.send(&client, &path, &fields).await
                };
                let mut reply = read_pages(Some(limit), get).await?;
                let shown = table(items_of(&mut reply)?, columns);
                print(&client, &reply, &shown);
                hint(&client, &reply["items"], remedy);
                if !client.json && !reply["next"].is_null() {
                    let next = escaped(&text(&reply["next"]));
                    writeln!(
                        io::stderr(),
                        "There may be more. Raise --limit, or add --cursor {next}"
                    )?;
                }
            }
            VerbOutput::Lines => loop {
                let mut page = self.send(&client, &path, &fields).await?;
                for item in items_of(&mut page)? {
                    match writeln!(io::stdout(), "{item}") {
                        // A closed output is no failure, but a full disk is.
                        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(()),
                        written => written?,
                    }
                }
                fields["cursor"] = page["next"].take();
                if fields["cursor"].is_null() {
                    break;
                }
            },
        }
        Ok(())
    }

    /// A path with the arguments in place of its parameters.
    fn filled(&self, path: &str, given: &ArgMatches) -> String {
        self.route.parts().fold(path.to_owned(), |path, name| {
            let value = given.get_one(id(name)).expect("it is required");
            path.replace(&format!("{{{name}}}"), &encoded(value))
        })
    }

    async fn send(
        &self,
        client: &ClientOptions,
        path: &str,
        fields: &Value,
    ) -> Result<Value, BoxError> {
        let (mut path, has_body) = (path.to_owned(), self.route.method.has_body());
        let query = fields.as_object().into_iter().flatten();
        for (name, value) in query.filter(|it| !has_body && !it.1.is_null()) {
            let mark = if path.contains('?') { '&' } else { '?' };
            path = format!("{path}{mark}{}={}", utf8_percent_encode(name, ESCAPED), encoded(value));
        }
        let method = self.route.method.name().parse()?;
        Ok(client.request(method, path, has_body.then(|| fields.clone())).await?)
    }

    /// The body or the query, as an object.
    fn fields(&self, given: &ArgMatches) -> Result<Value, BoxError> {
        let read = |file: &String| {
            read_object(file).map_err(|why| format!("input_invalid: {file}: {why}"))
        };
        let mut fields = given.get_one("input").map(read).transpose()?.unwrap_or_default();
        // The output of `show --json` repeats the parameters of the path.
        fields.retain(|name, _| !self.route.parts().any(|it| it == name));
        for (name, schema) in self.flags() {
            let Some(values) = given.get_many::<Value>(id(name)) else { continue };
            let mut all: Value = values.cloned().collect();
            if name == PASSWORD {
                let file = text(&all);
                let read =
                    read_input(&file).map_err(|why| format!("file_unreadable: {file}: {why}"))?;
                all[0] = read.lines().next().unwrap_or_default().into();
            }
            fields.insert(name.clone(), if items(schema).is_some() { all } else { all[0].take() });
        }
        for word in self.shaped() {
            let (path, value) = if let Some((path, fixed)) = word.split_once('=') {
                (path, fixed.parse().unwrap_or_else(|_| Value::from(fixed)))
            } else {
                let path = word.trim_matches(['<', '>']);
                (
                    path.trim_end_matches(":handle"),
                    given.get_one(id(path)).cloned().unwrap_or_default(),
                )
            };
            match path.split_once('.') {
                Some((name, inner)) => fields.insert(name.to_owned(), json!({ inner: value })),
                None => fields.insert(path.to_owned(), value),
            };
        }
        Ok(fields.into())
    }

    fn has_field(&self, name: &str) -> bool {
        self.schema["properties"].get(name).is_some()
    }

    /// The fields that are flags, with their schemas.
    fn flags(&self) -> impl Iterator<Item = (&String, &Value)> {
        let mut others: Vec<_> = self.route.parts().collect();
        others.extend(self.route.headers.iter().map(|it| it.1));
        others.extend(
            self.shaped()
                .filter_map(|it| it.trim_matches(['<', '>']).split(['=', '.', ':']).next()),
        );
        if !matches!(self.verb.output, VerbOutput::Record) {
            others.extend(["limit", "cursor"]);
        }
        let all = self.schema["properties"].as_object().into_iter().flatten();
        all.filter(move |it| !others.contains(&it.0.as_str()))
    }

    fn shaped(&self) -> impl Iterator<Item = &'static str> {
        self.verb.arguments.unwrap_or_default().split_whitespace()
    }
}

/// The id of a field's argument, which no other flag has. Ids are static, and a process parses only one line.
fn id(field: &str) -> &'static str {
    format!("field {field}").leak()
}

/// Rejects a path segment that would lead to another route, even if escaped.
fn segment(text: &str) -> Result<Value, &'static str> {
    if matches!(text, "" | "." | "..") { Err("expected a name or an id") } else { Ok(text.into()) }
}

fn encoded(value: &Value) -> String {
    utf8_percent_encode(&text(value), ESCAPED).to_string()
}

fn read_object(file: &str) -> Result<Map<String, Value>, BoxError> {
    Ok(serde_json::from_str(&read_input(file)?)?)
}

// Flags from the JSON schemas of fields. The node validates the values; a flag only gives them their JSON type.

/// Flags of every verb. A field with such a name gets the prefix `field-`.
const RESERVED: &str = "ca-file config help input json to token-file yes";

/// The field whose flag names a file, since other users of a machine can see its command lines.
const PASSWORD: &str = "password";

/// The flag for a field, whose values are [`Value`]s.
pub(super) fn flag(id: &'static str, field: &str, schema: &Value) -> Arg {
    let flag = Arg::new(id).help(summary(schema));
    let text = StringValueParser::new().map(Value::String);
    if field == PASSWORD {
        return flag.long("password-file").value_name("FILE").value_parser(text);
    }
    let name = field.replace('_', "-");
    let prefix = if RESERVED.split(' ').any(|it| it == name) { "field-" } else { "" };
    let mut flag = flag.long(&*format!("{prefix}{name}").leak());
    if items(schema).is_some() {
        flag = flag.action(ArgAction::Append).help(summary(schema) + " [may be repeated]");
    }
    let schema = items(schema).unwrap_or(schema);
    let json = |it: &str| serde_json::from_str::<Value>(it);
    if let Some(choices) = choices(schema) {
        flag.value_name("CHOICE")
            .value_parser(PossibleValuesParser::new(choices).map(Value::String))
    } else if admits(schema, "string") {
        flag.value_name("TEXT").value_parser(text)
    } else if admits(schema, "boolean") {
        let flag = flag.num_args(0..=1).require_equals(true).default_missing_value("true");
        flag.value_name("BOOL").value_parser(|it: &str| it.parse().map(Value::Bool))
    } else if admits(schema, "integer") || admits(schema, "number") {
        let number = |it: &str| it.parse().map(Value::Number).or(Err("expected a number"));
        flag.value_name("NUMBER").allow_negative_numbers(true).value_parser(number)
    } else {
        flag.value_name("JSON").value_parser(json)
    }
}

/// The first paragraph of the description, as clap shows doc comments.
pub(super) fn summary(schema: &Value) -> String {
    let text = schema["description"].as_str().and_then(|it| it.split("\n\n").next());
    let text = text.unwrap_or_default().trim_end_matches('.').replace('\n', " ");
    let text = text.replace("[`", "`").replace("`]", "`");
    text.replace("Asks for ", "Shows ").replace("Asks ", "Shows ")
}

/// The schema of the items, if this is a list.
fn items(schema: &Value) -> Option<&Value> {
    branches(schema).into_iter().find_map(|it| it.get("items"))
}

/// The alternatives of a schema, without the one that `Option` adds.
fn branches(schema: &Value) -> Vec<&Value> {
    match ["allOf", "anyOf", "oneOf"].iter().find_map(|it| schema[it].as_array()) {
        Some(all) => all.iter().filter(|it| it["type"] != "null").flat_map(branches).collect(),
        None => vec![schema],
    }
}

fn admits(schema: &Value, name: &str) -> bool {
    branches(schema).iter().all(|it| listed(&it["type"]).iter().any(|it| it == name))
}

/// The allowed values, if the schema is an enum of strings.
fn choices(schema: &Value) -> Option<Vec<&'static str>> {
    let mut choices = Vec::new();
    for branch in branches(schema) {
        let values = listed(branch.get("enum").or(branch.get("const"))?);
        for value in values.iter().filter(|it| !it.is_null()) {
            choices.push(&*value.as_str()?.to_owned().leak());
        }
    }
    Some(choices)
}

fn listed(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// Most characters of a cell in a list, since all cells of a column are padded. `--json` has the rest.
const CELL_CHARS_MAX: usize = 64;

/// A line for each field.
fn record(reply: &Value) -> String {
    let Some(fields) = reply.as_object() else {
        return if reply.is_null() { "Done.".to_owned() } else { escaped(&text(reply)) };
    };
    let mut table = TextTable::new(&["field", "value"]);
    for (name, value) in fields {
        if let Some(inner) = value.as_object() {
            for (part, value) in inner {
                table.row(vec![format!("{name}.{part}"), or_dash(&text(value))]);
            }
        } else {
            table.row(vec![name.clone(), or_dash(&text(value))]);
        }
    }
    table.to_string()
}

/// A row for each item. An item without fields is its own cell.
pub(super) fn table(items: &[Value], columns: &str) -> String {
    let head: Vec<_> = columns.split(' ').filter_map(|it| it.rsplit('.').next()).collect();
    let mut table = TextTable::new(&head);
    for item in items {
        let cell = |column: &str| {
            let path = column.split('.').filter(|_| item.is_object());
            let whole = or_dash(&text(path.fold(item, |it, name| &it[name])));
            let mark = if whole.chars().count() > CELL_CHARS_MAX { "…" } else { "" };
            format!("{whole:.CELL_CHARS_MAX$}{mark}")
        };
        table.row(columns.split(' ').map(cell).collect());
    }
    table.to_string()
}

/// The first page of the work that a call has started, under a title.
pub(super) fn consequences(page: &Value, columns: &str, title: &str) -> String {
    let Some(items) = page["items"].as_array().filter(|it| !it.is_empty()) else {
        return record(&Value::Null);
    };
    let more = if page["next"].is_null() { "" } else { "There are more.\n" };
    format!("{title}\n{}{more}", table(items, columns))
}

/// A value without the quotes and brackets of JSON.
pub(super) fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(","),
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => value.to_string(),
    }
}
