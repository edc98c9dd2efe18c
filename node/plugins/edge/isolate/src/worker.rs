//! The worker process: it confines itself, loads a script, and passes frames to the event loop in `js/calls.js`.

use std::cell::{Cell, RefCell};
use std::env::args;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::process::{ExitCode, exit};
use std::rc::Rc;
use std::time::Duration;

use confine::{ProcessLimits, confine};
use rquickjs::{
    ArrayBuffer, Coerced, Context, Ctx, Function, Module, Object, Persistent, Runtime, TypedArray,
    Value,
};
use rustix::time::{ClockId, clock_gettime};

use crate::limits::{LOAD_CPU_MIN, TEXT_BYTES_MAX};
use crate::native::{self, JsBytes};
use crate::wire;

/// The first argument of a program that is to call [`serve`]. Further arguments follow it.
pub const WORKER_ARGUMENT: &str = "function-worker";

/// Address space besides the heap: the program, frames, and the arenas that the allocator reserves.
const ADDRESS_BYTES_EXTRA: u64 = 3 << 30;

/// Stack for JavaScript, well within the 8 MiB of a main thread.
const STACK_BYTES_MAX: usize = 2 << 20;

/// A heap without room for this much counts as full.
const HEADROOM_BYTES_MIN: usize = 256 << 10;

/// Output that is written without waiting for the end of the turn: the capacity of a pipe.
const BUFFER_BYTES_MAX: usize = 64 << 10;

/// The web APIs and the event loop. A module follows those that it imports.
const MODULES: [(&str, &str); 16] = [
    ("runtime/native.js", include_str!("../js/native.js")),
    ("runtime/encoding.js", include_str!("../js/encoding.js")),
    ("runtime/console.js", include_str!("../js/console.js")),
    ("runtime/pending.js", include_str!("../js/pending.js")),
    ("runtime/events.js", include_str!("../js/events.js")),
    ("runtime/streams.js", include_str!("../js/streams.js")),
    ("runtime/transforms.js", include_str!("../js/transforms.js")),
    ("runtime/url.js", include_str!("../js/url.js")),
    ("runtime/forms.js", include_str!("../js/forms.js")),
    ("runtime/lazy.js", include_str!("../js/lazy.js")),
    ("runtime/bodies.js", include_str!("../js/bodies.js")),
    ("runtime/http.js", include_str!("../js/http.js")),
    ("runtime/crypto.js", include_str!("../js/crypto.js")),
    ("runtime/clone.js", include_str!("../js/clone.js")),
    ("runtime/bindings.js", include_str!("../js/bindings.js")),
    ("runtime/calls.js", include_str!("../js/calls.js")),
];

/// Runs a worker until its standard input closes. Call it before any thread exists.
pub fn serve() -> ExitCode {
    let Some((memory_bytes, cpu_max)) = wire::parse_arguments(args().skip(2)) else {
        eprintln!("{WORKER_ARGUMENT} is started by a node, not by hand");
        return ExitCode::FAILURE;
    };
    // The standard library's own handle would split frames at line breaks.
    let Ok(stdout) = io::stdout().as_fd().try_clone_to_owned() else { return ExitCode::FAILURE };
    let deadline = Cell::new(cpu_time().saturating_add(cpu_max.max(LOAD_CPU_MIN)));
    let node = Rc::new(NodePipes { stdout: stdout.into(), buffer: RefCell::default(), deadline });

    let address_bytes = (memory_bytes as u64).saturating_mul(2).saturating_add(ADDRESS_BYTES_EXTRA);
    match confine(ProcessLimits { address_bytes, cpu_seconds: None }) {
        Ok(lacking) if !lacking.contains(&"seccomp") => {}
        Ok(_) => node.end("Unconfined", "scripts need seccomp, which this kernel does not allow"),
        Err(error) => node.end("Unconfined", &format!("cannot confine the process: {error}")),
    }

    let Ok(runtime) = Runtime::new() else { node.end("Memory", "") };
    let Ok(context) = Context::full(&runtime) else { node.end("Memory", "") };
    // The engine takes 0 for no limit.
    runtime.set_memory_limit(memory_bytes.max(1));
    runtime.set_max_stack_size(STACK_BYTES_MAX);
    let interrupted = Rc::clone(&node);
    runtime.set_interrupt_handler(Some(Box::new(move || {
        interrupted.check_cpu();
        // A response does not wait for a computation that follows it.
        interrupted.flush();
        false
    })));

    let calls = context.with(|ctx| {
        let calls = load_runtime(&ctx, &node).unwrap_or_else(|it| abort(&ctx, &node, &it));
        Persistent::save(&ctx, calls)
    });
    let tracked = calls.clone();
    runtime.set_host_promise_rejection_tracker(Some(Box::new(
        move |ctx, promise, reason, is_handled| {
            let track =
                tracked.clone().restore(&ctx).and_then(|it| it.get::<_, Function<'_>>("track"));
            if track.and_then(|it| it.call::<_, ()>((promise, reason, is_handled))).is_err() {
                ctx.catch();
            }
        },
    )));
    context.with(|ctx| {
        let Err(error) = calls.restore(&ctx).and_then(|it| run(&ctx, &it, &node, cpu_max));
        abort(&ctx, &node, &error)
    })
}

/// Installs the web APIs, and returns the exports of the event loop.
fn load_runtime<'js>(ctx: &Ctx<'js>, node: &Rc<NodePipes>) -> rquickjs::Result<Object<'js>> {
    let native = native::functions(ctx)?;
    let sender = Rc::clone(node);
    let send = move |head: String, body: JsBytes| sender.send(&head, &body.0);
    native.set("send", Function::new(ctx.clone(), send)?)?;
    let checked = Rc::clone(node);
    let check_heap = move |ctx: Ctx<'js>| checked.check_heap(&ctx);
    native.set("checkHeap", Function::new(ctx.clone(), check_heap)?)?;
    let ended = Rc::clone(node);
    let end = move |head: String, text: String| -> () { ended.end(&head, &text) };
    native.set("end", Function::new(ctx.clone(), end)?)?;
    ctx.globals().set("native", native)?;

    let mut last = None;
    for (name, source) in MODULES {
        last = Some(Module::declare(ctx.clone(), name, source)?);
    }
    let (calls, evaluated) = last.expect("there are modules").eval()?;
    evaluated.finish::<()>()?;
    calls.namespace()
}

/// Loads the script, and then runs one turn of the event loop for each frame.
fn run<'js>(
    ctx: &Ctx<'js>,
    calls: &Object<'js>,
    node: &NodePipes,
    cpu_max: Duration,
) -> rquickjs::Result<std::convert::Infallible> {
    let function = |name| calls.get::<_, Function<'js>>(name);
    let (receive, advance, fail) = (function("receive")?, function("advance")?, function("fail")?);
    let drain = || -> rquickjs::Result<()> {
        while let Err(error) = ctx.drain_jobs() {
            fail.call::<_, ()>((error.into_value(ctx)?,))?;
        }
        Ok(())
    };

    let (head, source) = node.read();
    function("configure")?.call::<_, ()>((ctx.json_parse(head)?,))?;
    let (script, evaluated) = Module::declare(ctx.clone(), "script.js", source)?.eval()?;
    drain()?;
    let Some(result) = evaluated.result::<()>() else {
        node.end("Aborted", "a top-level await never settles")
    };
    result?;
    function("start")?.call::<_, ()>((script.namespace()?,))?;

    loop {
        let (head, body) = node.read();
        let renew = || node.deadline.set(cpu_time().saturating_add(cpu_max));
        if head.starts_with(br#"{"Call""#) {
            renew();
        }
        let body = TypedArray::<u8>::new_copy(ctx.clone(), body)?;
        if receive.call::<_, bool>((ctx.json_parse(head)?, body))? {
            renew();
        }
        loop {
            drain()?;
            node.check_cpu();
            if !advance.call::<_, bool>(())? {
                break;
            }
        }
    }
}

/// Ends the process with an error that the event loop has not caught.
fn abort(ctx: &Ctx<'_>, node: &NodePipes, error: &rquickjs::Error) -> ! {
    if !error.is_exception() {
        node.check_heap(ctx);
        node.end("Aborted", &error.to_string());
    }
    let thrown: Value<'_> = ctx.catch();
    let text = thrown.get::<Coerced<String>>().map_or_default(|it| it.0);
    // The engine throws `null` when there is no room for an error.
    if thrown.is_null() || text == "InternalError: out of memory" {
        node.end("Memory", "");
    }
    node.check_heap(ctx);
    let stack = thrown.as_exception().and_then(rquickjs::Exception::stack).unwrap_or_default();
    let stack = stack.strip_prefix(&text).unwrap_or(&stack).trim_start_matches('\n');
    node.end("Aborted", format!("{text}\n{stack}").trim_end())
}

fn cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().expect("CPU time is not negative")
}

/// The worker's end of the pipes. An exceeded limit ends the process, so a script cannot catch it.
struct NodePipes {
    stdout: File,
    buffer: RefCell<Vec<u8>>,
    /// CPU time of the process at which the running call fails.
    deadline: Cell<Duration>,
}

impl NodePipes {
    /// Flushes, and returns the head and body of the next frame.
    fn read(&self) -> (Vec<u8>, Vec<u8>) {
        self.flush();
        let mut stdin = io::stdin().lock();
        let mut fill = |bytes: &mut [u8]| stdin.read_exact(bytes).unwrap_or_else(|_| exit(0));
        let mut prefix = [0; wire::PREFIX_BYTES];
        fill(&mut prefix);
        let [mut head, mut body] = wire::lengths(&prefix).map(|it| vec![0; it]);
        fill(&mut head);
        fill(&mut body);
        (head, body)
    }

    fn send(&self, head: &str, body: &[u8]) {
        wire::append(&mut self.buffer.borrow_mut(), head.as_bytes(), body);
        if self.buffer.borrow().len() > BUFFER_BYTES_MAX {
            self.flush();
        }
    }

    fn flush(&self) {
        (&self.stdout).write_all(&self.buffer.take()).unwrap_or_else(|_| exit(0));
    }

    fn check_cpu(&self) {
        if cpu_time() > self.deadline.get() {
            self.end("Cpu", "");
        }
    }

    fn check_heap(&self, ctx: &Ctx<'_>) {
        if ArrayBuffer::new_copy(ctx.clone(), vec![0_u8; HEADROOM_BYTES_MIN]).is_err() {
            self.end("Memory", "");
        }
    }

    /// Sends a last frame, whose head is this variant of [`wire::OutputFrame`], and exits.
    fn end(&self, variant: &str, text: &str) -> ! {
        let text = &text[..text.floor_char_boundary(TEXT_BYTES_MAX)];
        self.send(&format!("\"{variant}\""), text.as_bytes());
        self.flush();
        exit(1)
    }
}
