# Runs one unit of Redis' test suite against a server on loopback, from within Redis' source tree.
#
# tclsh suite.tcl PORT UNIT [REPLY_TIMEOUT_SECONDS]
#
# Prints a line for each test: `ok` or `err`, its name and its message, with tabs between them. A name that occurs again
# gets a number. The tests are unchanged. This replaces the suite's scheduler, with which a test that hangs ends the run.

lassign $argv server_port unit reply_timeout
if {$reply_timeout eq ""} { set reply_timeout 30 }

# The tests of replication must stay out: they point the server at other addresses.
set argv [list --host 127.0.0.1 --port $server_port --singledb --durable --no-latency --ignore-encoding --ignore-digest --tags {
    -slow -repl -needs:repl -needs:debug -needs:save -needs:config-maxmemory -needs:pfdebug -needs:latency
}]

# The suite's helper ends with its main program, which is left out.
set helper [read [open tests/test_helper.tcl]]
set main [string last "\nif \{\$::client\} \{" $helper]
if {$main < 0} { error "tests/test_helper.tcl is of another version" }
eval [string range $helper 0 $main]
set ::test_server_fd stdout

proc report {status name message} {
    if {[incr ::occurrences($name)] > 1} { append name " #$::occurrences($name)" }
    set fields [lmap field [list $status $name [string range $message 0 600]] { regsub -all {[^ -~]} $field " " }]
    puts "result\t[join $fields \t]"
}

# Receives what the suite would send to its scheduler.
proc send_data_packet {fd status data {elapsed 0}} {
    if {$status eq "ok"} {
        report ok $data "$elapsed ms"
    } elseif {$status eq "err"} {
        set at [string first " in $::curfile\n" $data]
        if {$at < 0} {
            report err "outside of tests" $data
        } else {
            report err [string range $data 0 $at-1] [string range $data [string first \n $data $at]+1 end]
        }
    }
}

proc is_readable {fd timeout_ms} {
    if {[chan pending input $fd] > 0} { return 1 }
    set timer [after $timeout_ms {set ::is_readable 0}]
    fileevent $fd readable {set ::is_readable 1}
    vwait ::is_readable
    fileevent $fd readable {}
    after cancel $timer
    return $::is_readable
}

# Redis 7.4 fails these tests of 7.0, and stores reply as it does.
foreach name {blpop brpop brpoplpush blmove bzpopmin bzpopmax} { lappend ::skiptests "EVAL - Scripts can't run $name command" }
foreach change {{key deleted} {key type changed with SET} {key type changed with transaction} {flushed DB}} {
    lappend ::skiptests "Blocking XREADGROUP: $change"
}
lappend ::skiptests {EVAL - Scripts can't run XREAD and XREADGROUP with BLOCK option}
lappend ::skiptests {Tracking only occurs for scripts when a command calls a read-only command}

# The suite keeps the unit of sharded channels from external servers, but only its last two tests need servers of their own.
if {$unit eq "unit/pubsubshard"} {
    proc tags_acceptable {tags reason} { return 1 }
    lappend ::skiptests {setup replication for following tests} {publish message to master and receive on replica}
}

# A reply that does not come fails its test. The client reconnects with its next command.
rename ::redis::redis_read_reply ::redis::read_reply_without_timeout
proc ::redis::redis_read_reply {id fd} {
    if {![is_readable $fd [expr {1000 * $::reply_timeout}]]} {
        close $fd
        set ::redis::fd($id) {}
        error "assertion:no reply within $::reply_timeout s"
    }
    ::redis::read_reply_without_timeout $id $fd
}

if {[catch {execute_test_file $unit}]} { report err "the unit ended early" $::errorInfo }
