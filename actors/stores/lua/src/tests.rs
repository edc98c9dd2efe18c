//! Whole scripts, through the contract.

use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::rc::Rc;
use std::thread;

use resp::{RespReply, RespVersion};

use crate::{
    BudgetExceeded, LibraryFunction, LuaProgram, ScriptHost, ScriptInvocation, SourceKind,
    load_library, run, sha1_hex,
};

/// A small part of the budget that a store gives.
const STEPS: u64 = 20_000_000;
const RECORDED: &str = include_str!("recorded.txt");

#[derive(Default)]
struct Commands {
    yield_count: Cell<u64>,
}

impl ScriptHost for Commands {
    fn call(&mut self, words: &[&[u8]], _: RespVersion) -> RespReply {
        match words {
            [b"count", rest @ ..] => rest.len().into(),
            [b"echo", word] => RespReply::bulk(word),
            [b"get", _] => RespReply::Null,
            [b"ping"] => RespReply::Status("PONG".into()),
            [b"types"] => RespReply::Array(types()),
            [b"unwind"] => panic::resume_unwind(Box::new(7u8)),
            _ => RespReply::Error(
                "ERR Wrong number of args calling Redis command from script".into(),
            ),
        }
    }

    fn permits(&self, words: &[&[u8]]) -> Result<bool, &'static str> {
        Ok(words[0] == b"get")
    }

    fn yield_point(&self) {
        self.yield_count.update(|it| it + 1);
    }
}

fn types() -> Vec<RespReply> {
    vec![
        RespReply::fields([("a", 1.5.into())]),
        RespReply::Set(vec!["b".into()]),
        RespReply::Boolean(false),
        RespReply::BigNumber("7".into()),
        RespReply::Verbatim(*b"txt", b"c".into()),
    ]
}

fn compiled(kind: SourceKind, source: &[u8]) -> Result<Rc<LuaProgram>, String> {
    LuaProgram::cached(kind, &sha1_hex(source), || source.to_vec())
}

fn input(program: &LuaProgram) -> ScriptInvocation<'_> {
    ScriptInvocation { program, function: None, keys: &[b"k"], arguments: &[b"a"], seed: 1 }
}

fn eval(
    source: impl AsRef<[u8]>,
    arguments: &[&[u8]],
    steps: &mut u64,
) -> Result<RespReply, BudgetExceeded> {
    match compiled(SourceKind::Script, source.as_ref()) {
        Ok(script) => {
            run(ScriptInvocation { arguments, ..input(&script) }, steps, &mut Commands::default())
        }
        Err(error) => Ok(RespReply::Error(error)),
    }
}

/// The reply in RESP2, in the form of `recorded.txt`.
fn shown(source: &str) -> String {
    let mut bytes = Vec::new();
    eval(source, &[b"a"], &mut { STEPS }).unwrap().write(RespVersion::Resp2, &mut bytes);
    let escape = |it: &u8| match it {
        b' '..=b'~' => char::from(*it).to_string(),
        _ => format!("\\x{it:02x}"),
    };
    let text: String = bytes.iter().map(escape).collect();
    text.replace("\\x0d\\x0a", "|").replace(&sha1_hex(source.as_bytes()), "SHA")
}

#[test]
fn scripts_get_the_replies_of_redis() {
    let lines: Vec<_> = RECORDED.lines().skip(1).collect();
    for [source, expected] in lines.as_chunks().0 {
        assert_eq!(shown(source), expected.trim_start(), "{source}");
    }
}

#[test]
fn replies_are_converted_by_the_protocol_of_the_script() {
    let source = "redis.setresp(3) return redis.call('types')";
    assert_eq!(eval(source, &[], &mut { STEPS }), Ok(RespReply::Array(types())));
    assert_eq!(shown("redis.setresp(3) return redis.call('get', 'k') == nil"), ":1|");
    assert_eq!(shown("return redis.call('types')"), "*5|*2|$1|a|$3|1.5|*1|$1|b|:0|$1|7|$1|c|");
}

#[test]
fn endless_work_spends_the_budget_and_cannot_be_caught() {
    let cases = [
        "while true do end",
        "while true do pcall(function() while true do end end) end",
        "xpcall(error, function() while true do end end)",
        "return setmetatable({}, {__index = function() while true do end end}).a",
        "local function f() return f() end f()",
        "string.find(('a'):rep(60), 'a*a*a*a*a*a*b')",
        "string.find(s, ('1'):rep(9999) .. 'b', 1, true)",
        "string.find(s, '%b12')",
        "string.gsub(s, '', '')",
        "for i = 1, 199 do local x = s .. 'a' end",
        "coroutine.resume(coroutine.create(function() while true do end end))",
        "load(function() return ' ' end)",
        "local t = {s:byte(1, 5000)} for i = 1, 99 do collectgarbage() end",
        "local t = s .. '' for i = 1, 99 do local x = s < t end",
        "local t = s .. '' for i = 1, 99 do local x = s == t end",
        "for i = 1, 99 do local x = s + 0 end",
        "for i = 1, 99 do local x = s:upper() end",
        "for i = 1, 99 do redis.sha1hex(s) end",
        "for i = 1, 99 do redis.call('count', s) end",
        "for i = 1, 99 do string.format('%.99f%.99f', 1e308, 1e308) end",
        "for i = 1, 99 do unpack({}, 1, 7000) end",
        "local t = {unpack({}, 1, 5000)} t[5001] = 1 for i = 1, 99 do table.insert(t, -1e9, 1) end",
        "local t = {s:byte(1, 5000)} for i = 1, 999 do table.insert(t, 1, table.remove(t, 1)) end",
        "local t = {s:byte(1, 5000)} for i = 1, 4999 do t[i] = nil end for i = 1, 99 do next(t) end",
        "local t = {s:byte(1, 5000)} for i = 1, 9 do table.sort(t) end",
        "local t = {s:byte(1, 5000)} for i = 1, 9 do table.concat(t) end",
        "loadstring(s)",
        "cjson.encode_sparse_array(false, 0) cjson.encode({[1e9] = 1})",
        "local t = {} for i = 1, 50 do t = {t, t} end cjson.encode(t)",
        "local t = {} for i = 1, 9 do t[i] = t end cmsgpack.pack(t)",
        "local t = {} t[1], t[2] = t, t return t",
    ];
    for case in cases {
        let (source, mut steps) = (format!("local s = ('1'):rep(1e5) {case}"), 200_000);
        assert_eq!(
            (eval(&source, &[], &mut steps), steps),
            (Err(BudgetExceeded::Steps), 0),
            "{case}"
        );
    }
}

#[test]
fn running_out_of_memory_cannot_be_caught() {
    let cases = [
        "pcall(string.rep, 'ab', 1e18)",
        "pcall(function() local s = 'a' while true do s = s .. s end end)",
        "local s, t = ('a'):rep(1e6), {} for i = 1, 299 do t[i] = s .. i end",
        "local s, t = ('a'):rep(1e6), {} for i = 1, 299 do t[i] = s end return t",
        "local s, t = ('a'):rep(1e6), {} for i = 1, 299 do t[i] = s end pcall(table.concat, t)",
        "collectgarbage('stop') for i = 1, 299 do local t = {('a'):rep(1e6)} end",
    ];
    for source in cases {
        assert_eq!(eval(source, &[], &mut { u64::MAX }), Err(BudgetExceeded::Memory), "{source}");
    }
}

#[test]
fn millions_of_small_tables_run_out_of_memory() {
    let source = "local t = {} for i = 1, 1e9 do t[i] = {i} end";
    assert_eq!(eval(source, &[], &mut { u64::MAX }), Err(BudgetExceeded::Memory));
}

#[test]
fn large_values_pass_and_unused_strings_are_freed() {
    let large = vec![b'a'; 64 << 20];
    let reply = eval("return redis.call('echo', ARGV[1])", &[&large], &mut (5 * STEPS));
    assert_eq!(reply, Ok(large.into()));
    assert_eq!(shown("local s = ('a'):rep(1e6) for i = 1, 299 do local t = s .. i end"), "$-1|");
    assert_eq!(shown("return redis.call('count', ('a'):rep(7999):byte(1, -1))"), ":7999|");
}

#[test]
fn short_lived_objects_are_freed() {
    let cases = [
        "local t = {id = i}",
        "local t = {('a'):rep(99)} t.cycle = t",
        "local function f() return f, i end",
        "coroutine.wrap(function(t) coroutine.yield(function() return t end) end)({})",
        "pcall(table.sort, {1, 2, 3, 4, {}})",
    ];
    for case in cases {
        let churn = format!("for i = 1, 30000 do {case} end");
        let source = format!(
            "local function churn() {churn} return gcinfo() end return select(2, pcall(churn))"
        );
        let kilobytes = eval(source, &[], &mut { STEPS });
        assert!(matches!(kilobytes, Ok(RespReply::Integer(..1_100))), "{case}: {kilobytes:?}");
    }
}

#[test]
fn long_work_has_yield_points() {
    let cases = [
        "while true do end",
        "string.find(('a'):rep(60), 'a*a*a*a*a*a*b')",
        "table.insert({}, -1e9, 1)",
        "local t = {} for i = 1, 50 do t = {t, t} end cjson.encode(t)",
        "local t = {} t[1], t[2] = t, t return t",
    ];
    for source in cases {
        let script = compiled(SourceKind::Script, source.as_bytes()).unwrap();
        let mut host = Commands::default();
        assert_eq!(run(input(&script), &mut 200_000, &mut host), Err(BudgetExceeded::Steps));
        assert!(host.yield_count.get() >= 19, "{source}");
    }
}

#[test]
fn a_source_is_read_again_only_after_the_cache_was_full() {
    let mut read_count = 0;
    for (other_count, expected) in [(0, 1), (1, 1), (30, 2)] {
        for other in 0..other_count {
            compiled(
                SourceKind::Script,
                format!("return '{other}{}'", " ".repeat(200_000)).as_bytes(),
            )
            .unwrap();
        }
        let read = || {
            read_count += 1;
            b"return 1".to_vec()
        };
        LuaProgram::cached(SourceKind::Script, "name", read).unwrap();
        assert_eq!(read_count, expected);
    }
}

#[test]
fn the_unwinding_of_the_host_reaches_the_caller() {
    let cases = [
        "pcall(redis.call, 'unwind')",
        "xpcall(error, function() redis.pcall('unwind') end)",
        "pcall(string.gsub, 'a', 'a', function() redis.pcall('unwind') end)",
    ];
    for source in cases {
        let payload = panic::catch_unwind(AssertUnwindSafe(|| shown(source))).unwrap_err();
        assert_eq!(payload.downcast_ref(), Some(&7u8), "{source}");
    }
}

#[test]
fn recursion_fits_half_the_stack_of_a_thread() {
    let nests = [
        "('a'):gsub('a', f)",
        "table.sort({1, 2}, f)",
        "local x = setmetatable({}, {__concat = f}) .. 'a'",
        "for _ in f do end",
        "coroutine.wrap(f)()",
    ];
    let leaves = [
        ("while true do f() end", "stack overflow"),
        ("local t = {} t.a = t cjson.encode(t)", "excessive nesting"),
        ("cjson.decode_max_depth(1e9) cjson.decode(('['):rep(1e5))", "too many nested"),
        ("cmsgpack.unpack(('\\145'):rep(1e5))", "too many nested"),
        ("error(select(2, loadstring(('('):rep(999))))", "too many syntax levels"),
        ("error(select(2, loadstring(('function f() '):rep(999))))", "too many syntax levels"),
        ("error(#('a'):rep(1e4):match(('a?'):rep(1e4)))", ": 10000 "),
        ("string.match('a', ('a?'):rep(1e5))", "pattern too complex"),
    ];
    let check = move || {
        for nest in nests {
            let endless = shown(&format!("local function f() {nest} end f()"));
            assert!(endless.contains("C stack overflow"), "{nest}: {endless}");
            for (leaf, expected) in leaves {
                let body = format!("n = n + 1 if n == 99 then {leaf} end {nest}");
                let reply = shown(&format!("local n = 0 local function f() {body} end f()"));
                assert!(reply.contains(expected), "{nest} {leaf}: {reply}");
            }
        }
        assert!(shown("local t = {} t[1] = t return t").ends_with("-ERR reached lua stack limit|"));
        assert_eq!(shown("local t for i = 1, 1e5 do t = {t} end"), "$-1|");
    };
    thread::Builder::new().stack_size(1 << 20).spawn(check).unwrap().join().unwrap();
}

#[test]
fn a_run_depends_on_no_earlier_one() {
    let source = "
        local seen = {tostring({}), tostring(type), math.random(1e9), cjson.encode(1 / 3), os.clock() * 1e9, gcinfo()}
        for key, value in pairs({[{}] = 1, [{}] = 2, [function() end] = 3}) do table.insert(seen, value) end
        math.randomseed(5)
        cjson.encode_number_precision(2)
        return seen";
    let [first, second] = [STEPS; 2].map(|mut steps| (eval(source, &[], &mut steps), steps));
    assert!(matches!(first.0, Ok(RespReply::Array(_))));
    assert_eq!(first, second);
}

#[test]
fn globals_are_read_only_and_reach_nothing_outside() {
    for name in ["debug", "dofile", "getfenv", "io", "loadfile", "newproxy", "print", "require"] {
        assert!(shown(&format!("return {name}")).contains("nonexistent global"), "{name}");
    }
    for source in ["setmetatable(_G, {})", "rawset(_G, 'a', 1)", "table.insert(bit, 1)"] {
        assert!(shown(source).contains("Attempt to modify a readonly table"), "{source}");
    }
}

#[test]
fn scripts_are_checked() {
    let (long, wordy, jumpy) = (" ".repeat(300_000), "a ".repeat(30_001), "or ".repeat(5_001));
    let cases = [
        ("return 1", Ok(None)),
        ("#!lua\n", Ok(Some(""))),
        ("#!lua flags=no-writes,allow-oom\nreturn 1", Ok(Some("no-writes allow-oom"))),
        ("#!lua", Err("Invalid script shebang")),
        ("#!x\n", Err("Unexpected engine in script shebang: #!x")),
        ("#!lua a=b\n", Err("Unknown lua shebang option: a=b")),
        ("#!lua flags=a\n", Err("Unexpected flag in script shebang: a")),
        ("#!lua\nx x", Err("user_script:2: '=' expected near 'x'")),
        ("\x1bLua", Err("binary chunk")),
        (&long, Err("longer than")),
        (&wordy, Err("words")),
        (&jumpy, Err("elseif")),
    ];
    for (source, expected) in cases {
        match (compiled(SourceKind::Script, source.as_bytes()).map(|it| it.flags.clone()), expected)
        {
            (Ok(flags), Ok(it)) => assert_eq!(flags.map(|it| it.join(" ")).as_deref(), it),
            (Err(error), Err(part)) => assert!(error.contains(part), "{error}"),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn functions_are_registered_and_called() {
    let source = b"#!lua name=lib
        local count = 0
        redis.register_function('f', function(keys, args) count = count + 1 return {count, keys[1], redis.call('echo', args[1])} end)
        redis.register_function{function_name = 'g', callback = function() return KEYS end, flags = {'no-writes'}, description = 'd'}";
    let (library, mut host) = (compiled(SourceKind::Library, source).unwrap(), Commands::default());
    let functions = load_library(&library, &mut { STEPS }, &mut host).unwrap();
    let g = LibraryFunction {
        name: "g".into(),
        description: Some("d".into()),
        flags: vec!["no-writes".into()],
    };
    assert_eq!((&*library.name, &functions[1..]), ("lib", &[g][..]));
    let mut call = |name| {
        run(ScriptInvocation { function: Some(name), ..input(&library) }, &mut { STEPS }, &mut host)
            .unwrap()
    };
    for _ in 0..2 {
        assert_eq!(
            call("f"),
            RespReply::Array(vec![RespReply::Integer(1), "k".into(), "a".into()])
        );
    }
    let error = "ERR user_function:4: Script attempted to access nonexistent global variable 'KEYS' script: g, on @user_function:4.";
    assert_eq!(call("g"), RespReply::Error(error.into()));
}

#[test]
fn bad_libraries_are_refused() {
    let cases = [
        ("", "ERR Library name was not given"),
        ("name=a-", "ERR Library names can only contain"),
        ("name=a\nreturn 1", "ERR No functions registered"),
        ("name=a\nx x", "ERR Error compiling function: user_function:2: '=' expected"),
        (
            "name=a\nredis.call('ping')",
            "functions: ERR user_function:2: Script attempted to access",
        ),
        ("name=a\nmath.random()", "nonexistent global variable 'math'"),
        ("name=a\nredis.register_function('f', 1)", "second argument to redis.register_function"),
        ("name=a\nredis.register_function{flags = {'a'}}", "unknown flag given"),
        (
            "name=a\nfor i = 1, 2 do redis.register_function('f', function() end) end",
            "already exists",
        ),
        ("name=a\nwhile true do end", "ERR FUNCTION LOAD timeout"),
    ];
    for (rest, expected) in cases {
        let error = compiled(SourceKind::Library, format!("#!lua {rest}\n").as_bytes())
            .and_then(|it| load_library(&it, &mut 10_000, &mut Commands::default()))
            .unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

/// Runs a script that catches its errors, with the two parts of an input as its arguments.
fn fuzz_with(name: &'static str, source: &str, seeds: &[&[u8]]) {
    compiled(SourceKind::Script, source.as_bytes()).unwrap();
    fuzz::target(name).seeds(seeds).bytes_max(256).growth(4_096).run(|bytes| {
        let parts: Vec<_> = bytes.splitn(2, |it| *it == b'~').collect();
        let reply = eval(source, &parts, &mut 20_000);
        assert!(matches!(reply, Ok(RespReply::Null) | Err(_)), "{reply:?}");
    });
}

#[test]
fn arbitrary_patterns_match_or_are_refused() {
    let source = "local p, s = ARGV[1], ARGV[2] or ''
        local ok, all, count = pcall(string.gsub, s, p, '%0')
        assert(not ok or all == s and (count > 0) == (s:match(p) ~= nil))
        pcall(function() for _ in s:gmatch(p) do end end)
        pcall(string.find, s, p, -3)
        pcall(string.format, p, 1.5, s, -1)";
    let seeds: [&[u8]; 3] = [b"^(%a+)=(.-)%1$~a=ba", b"%b()%f[^%s]()[]a-c]*~(a)b", b"%5.2f%q%#x~a"];
    fuzz_with("lua-patterns", source, &seeds);
}

#[test]
fn arbitrary_input_is_decoded_or_refused() {
    let source = "pcall(struct.unpack, ARGV[1], ARGV[2])
        pcall(struct.pack, ARGV[1], 1, 2, 3)
        pcall(function() cmsgpack.pack(cmsgpack.unpack(ARGV[1])) end)
        local ok, text = pcall(function() return cjson.encode(cjson.decode(ARGV[1])) end)
        if ok then cjson.decode(text) end";
    let seeds: [&[u8]; 3] = [
        br#"{"a":[1.5e3,null,true,"\ud83d\ude00\n"]}"#,
        b"\x82\xa1a\x92\xcd\x01\x00\xc0\x01\xd1\xff\x00",
        b">!4Bc0si3d~\x01ab\0\0\0\0\0\0\0\0\0\0\0\0\0",
    ];
    fuzz_with("lua-decoders", source, &seeds);
}

#[test]
fn arbitrary_scripts_are_deterministic() {
    let seeds = RECORDED.lines().skip(1).step_by(2);
    fuzz::target("lua-scripts").seeds(seeds).bytes_max(512).growth(1 << 17).run(|source| {
        let [first, second] = [20_000; 2].map(|mut left| (eval(source, &[], &mut left), left));
        // As text, because NaN is not equal to itself.
        assert_eq!(format!("{first:?}"), format!("{second:?}"));
    });
}
