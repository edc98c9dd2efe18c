//! Late linking of `libfdb_c`, so that the program starts without it. The functions that the crate `foundationdb` calls
//! are defined here, and each forwards to the library once that is loaded.
#![expect(unsafe_code, reason = "it calls C")]

use std::ffi::{CStr, c_char, c_int, c_void};
use std::sync::OnceLock;

use foundationdb::api::{FdbApiBuilder, NetworkAutoStop, get_max_api_version};
use foundationdb_sys as sys;
use tasks::Shared;

/// Resolved by the dynamic linker's search path, which includes `LD_LIBRARY_PATH`.
const NAME: &CStr = c"libfdb_c.so";

const ADVICE: &str = "Install the package foundationdb-clients, 6.3 or later, in the version of the servers; or name the \
                      folder of its libfdb_c.so in LD_LIBRARY_PATH.";

static FUNCTIONS: OnceLock<Functions> = OnceLock::new();

/// The thread of the library, which has to end before the process does.
static NETWORK: Shared<Option<NetworkAutoStop>> = Shared::new(None);

type RawFdbFuture = *mut sys::FDBFuture;
type RawFdbDatabase = *mut sys::FDBDatabase;
type RawFdbTransaction = *mut sys::FDBTransaction;

macro_rules! forward {
    ($(fn $name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {
        struct Functions {
            $($name: unsafe extern "C" fn($($type),*) $(-> $result)?,)*
        }

        /// Fails to compile unless the signatures are those of the header.
        const _: Functions = Functions { $($name: sys::$name,)* };

        /// The error is the name of a missing function.
        fn find(library: *mut c_void) -> Result<Functions, &'static str> {
            Ok(Functions { $($name: {
                // SAFETY: the library is open, and the name ends with a zero.
                let found = unsafe { libc::dlsym(library, concat!(stringify!($name), "\0").as_ptr().cast()) };
                // SAFETY: it is null or the function of this name, whose signature is checked above.
                unsafe { std::mem::transmute::<*mut c_void, Option<unsafe extern "C" fn($($type),*) $(-> $result)?>>(found) }
                    .ok_or(stringify!($name))?
            },)* })
        }

        $(#[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: $type),*) $(-> $result)? {
            // SAFETY: the caller keeps the contract of the function of this name.
            unsafe { (FUNCTIONS.get().expect("loaded before any call").$name)($($argument),*) }
        })*
    };
}

// A function that is called and not listed here fails the link.
forward! {
    fn fdb_get_max_api_version() -> c_int;
    fn fdb_select_api_version_impl(runtime: c_int, header: c_int) -> c_int;
    fn fdb_get_error(code: c_int) -> *const c_char;
    fn fdb_setup_network() -> c_int;
    fn fdb_run_network() -> c_int;
    fn fdb_stop_network() -> c_int;
    fn fdb_future_destroy(future: RawFdbFuture);
    fn fdb_future_is_ready(future: RawFdbFuture) -> c_int;
    fn fdb_future_set_callback(future: RawFdbFuture, callback: sys::FDBCallback, argument: *mut c_void) -> c_int;
    fn fdb_future_get_error(future: RawFdbFuture) -> c_int;
    fn fdb_future_get_keyvalue_array(future: RawFdbFuture, rows: *mut *const sys::FDBKeyValue, count: *mut c_int, more: *mut c_int) -> c_int;
    fn fdb_create_database(file: *const c_char, database: *mut RawFdbDatabase) -> c_int;
    fn fdb_database_destroy(database: RawFdbDatabase);
    fn fdb_database_create_transaction(database: RawFdbDatabase, it: *mut RawFdbTransaction) -> c_int;
    fn fdb_transaction_destroy(it: RawFdbTransaction);
    fn fdb_transaction_set_option(it: RawFdbTransaction, option: sys::FDBTransactionOption, value: *const u8, bytes: c_int) -> c_int;
    fn fdb_transaction_get_range(
        it: RawFdbTransaction, from: *const u8, from_bytes: c_int, from_or_equal: c_int, from_offset: c_int,
        to: *const u8, to_bytes: c_int, to_or_equal: c_int, to_offset: c_int,
        limit: c_int, bytes: c_int, mode: sys::FDBStreamingMode, iteration: c_int, snapshot: c_int, reverse: c_int
    ) -> RawFdbFuture;
    fn fdb_transaction_set(it: RawFdbTransaction, key: *const u8, key_bytes: c_int, value: *const u8, bytes: c_int);
    fn fdb_transaction_clear(it: RawFdbTransaction, key: *const u8, key_bytes: c_int);
    fn fdb_transaction_clear_range(it: RawFdbTransaction, from: *const u8, from_bytes: c_int, to: *const u8, to_bytes: c_int);
    fn fdb_transaction_add_conflict_range(
        it: RawFdbTransaction, from: *const u8, from_bytes: c_int, to: *const u8, to_bytes: c_int, kind: sys::FDBConflictRangeType
    ) -> c_int;
    fn fdb_transaction_commit(it: RawFdbTransaction) -> RawFdbFuture;
}

/// Loads the library and starts its thread, once for the process.
pub(crate) fn start() -> Result<(), String> {
    static STARTED: OnceLock<Result<(), String>> = OnceLock::new();
    STARTED.get_or_init(|| load().and_then(|()| boot())).clone()
}

fn load() -> Result<(), String> {
    // SAFETY: the name ends with a zero. The library stays loaded.
    let library = unsafe { libc::dlopen(NAME.as_ptr(), libc::RTLD_NOW | libc::RTLD_LOCAL) };
    if library.is_null() {
        // SAFETY: after a failure it is a text, until this thread's next call.
        let why = unsafe { CStr::from_ptr(libc::dlerror()) }.to_string_lossy();
        return Err(format!("ledger_library_missing: {why}. {ADVICE}"));
    }
    let functions = find(library)
        .map_err(|name| format!("ledger_library_old: libfdb_c.so lacks {name}. {ADVICE}"))?;
    FUNCTIONS.get_or_init(|| functions);
    let (has, wanted) = (get_max_api_version(), FdbApiBuilder::default().runtime_version());
    if has < wanted {
        return Err(format!(
            "ledger_library_old: libfdb_c.so has API version {has}, and roost needs {wanted}. {ADVICE}"
        ));
    }
    Ok(())
}

fn boot() -> Result<(), String> {
    extern "C" fn stop() {
        drop(NETWORK.with(Option::take));
    }
    // SAFETY: this runs once, and `stop` drops the handle when the process ends.
    let network = FdbApiBuilder::default().build().and_then(|it| unsafe { it.boot() });
    let network = network.map_err(|error| format!("ledger_library_failed: {error}. {ADVICE}"))?;
    NETWORK.with(|it| *it = Some(network));
    // SAFETY: `stop` needs nothing that is gone by then.
    unsafe { libc::atexit(stop) };
    Ok(())
}
