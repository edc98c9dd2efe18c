//! Commands for libraries of Lua functions. One hash has the source of each library, and the library and the flags of each
//! function.

use lua::{Library, Program};
use resp::Reply;
use resp::request::{Call, split_call};

use super::args::{Answer, Args, Error, SYNTAX};
use super::keys::flush_mode;
use super::scripts::{inputs, run, within_steps};
use crate::stores::partition::rows::{Collection, Type};
use crate::stores::partition::tx::Tx;

/// What the field of a library begins with, and that of a function.
const LIBRARY: &[u8] = b"library:";
const FUNCTION: &[u8] = b"function:";

fn functions(tx: &Tx<'_>) -> Collection {
    tx.head.functions.as_deref().copied().unwrap_or(Collection::new(0, Type::Hash))
}

/// Names of functions are the same in any case.
fn function_field(name: &[u8]) -> Vec<u8> {
    [FUNCTION, &name.to_ascii_lowercase()].concat()
}

fn field(tx: &mut Tx<'_>, name: &[u8]) -> Option<Vec<u8>> {
    tx.member(&functions(tx), name).map(|it| tx.load(&it.value))
}

fn parse(tx: &mut Tx<'_>, source: &[u8]) -> Result<Library, Error> {
    Ok(within_steps(tx, |_, steps| lua::load_library(source, steps))?)
}

/// `FCALL`, also read-only.
pub(super) fn call(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let function = field(tx, &function_field(args.take()?)).ok_or("ERR Function not found")?;
    let inputs = inputs(args)?;
    let words = split_call(&mut &function[..]).expect("stored as a call");
    let source =
        field(tx, &[LIBRARY, words[0]].concat()).expect("a function goes with its library");
    let texts: Vec<_> =
        words[1..].iter().map(|it| String::from_utf8_lossy(it).into_owned()).collect();
    run(
        tx,
        args.name,
        Program::Function { source: &source, name: &texts[0] },
        inputs,
        Some(&texts[1..]),
    )
}

/// `FUNCTION`
pub(super) fn manage(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let subcommand = args.option().unwrap_or_default();
    if subcommand != "list" {
        tx.check_writable()?;
    }
    match (&*subcommand, args.left()) {
        ("load", 1..) => load(tx, args),
        ("delete", 1) => {
            let name = args.take()?;
            field(tx, &[LIBRARY, name].concat()).ok_or("ERR Library not found")?;
            tx.head.functions = Some(Box::new(without(tx, name)));
            Ok(Reply::ok())
        }
        ("flush", _) => {
            flush_mode(args)?;
            tx.change().functions.take().inspect(|it| tx.drop_collection(it));
            Ok(Reply::ok())
        }
        ("list", _) => list(tx, args),
        ("kill", 0) => Err("NOTBUSY No scripts in execution right now.".into()),
        _ => Err(args.subcommand_error()),
    }
}

fn load(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (replaces, source) = (args.left() > 1 && args.flag("replace"), args.take()?);
    args.end()?;
    let Library { name, functions } = parse(tx, source)?;
    let library = [LIBRARY, name.as_bytes()].concat();
    if !replaces && field(tx, &library).is_some() {
        return Err(format!("ERR Library '{name}' already exists").into());
    }
    for function in &functions {
        if field(tx, &function_field(function.name.as_bytes()))
            .is_some_and(|it| !is_of(&it, name.as_bytes()))
        {
            return Err(format!("ERR Function {} already exists", function.name).into());
        }
    }

    let mut all = without(tx, name.as_bytes());
    tx.put_member(&mut all, &library, source);
    for function in functions {
        let words = [vec![name.clone(), function.name.clone()], function.flags].concat();
        tx.put_member(
            &mut all,
            &function_field(function.name.as_bytes()),
            &Call::of(&words).into_bytes(),
        );
    }
    tx.head.functions = Some(Box::new(all));
    Ok(Reply::bulk(name))
}

fn is_of(mut function: &[u8], library: &[u8]) -> bool {
    split_call(&mut function).is_some_and(|it| it[0] == library)
}

/// Removes a library with its functions, and yields the hash.
fn without(tx: &mut Tx<'_>, library: &[u8]) -> Collection {
    let mut all =
        Some(functions(tx)).filter(|it| it.id != 0).unwrap_or_else(|| tx.create(Type::Hash));
    for member in tx.members(&all) {
        let is_its_function =
            member.name.starts_with(FUNCTION) && is_of(&tx.load(&member.element.value), library);
        if is_its_function || member.name.strip_prefix(LIBRARY) == Some(library) {
            tx.remove_member(&mut all, &member.name);
        }
    }
    all
}

fn list(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (mut pattern, mut with_code) = (&b"*"[..], false);
    while let Some(option) = args.option() {
        match &*option {
            "libraryname" => pattern = args.take()?,
            "withcode" => with_code = true,
            _ => return Err(SYNTAX.into()),
        }
    }
    let mut found = Vec::new();
    for member in tx.members(&functions(tx)) {
        if !member.name.strip_prefix(LIBRARY).is_some_and(|it| tx.matches(pattern, it)) {
            continue;
        }
        let source = tx.load(&member.element.value);
        let library = parse(tx, &source)?;
        let functions = Reply::array(library.functions.into_iter().map(|it| {
            let flags = Reply::Set(it.flags.into_iter().map(Reply::Status).collect());
            Reply::fields([
                ("name", Reply::bulk(it.name)),
                ("description", it.description.map(Reply::bulk).into()),
                ("flags", flags),
            ])
        }));
        let fields = [
            ("library_name", Reply::bulk(library.name)),
            ("engine", "LUA".into()),
            ("functions", functions),
        ];
        found.push(Reply::fields(
            fields.into_iter().chain(with_code.then(|| ("library_code", source.into()))),
        ));
    }
    Ok(Reply::Array(found))
}
