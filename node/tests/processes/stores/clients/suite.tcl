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
    -slow -repl -needs:repl -needs:debug -needs:save -needs:reset -needs:config-maxmemory -needs:config-resetstat
    -needs:pfdebug -needs:latency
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

# Many tests send a command without waiting for its reply, and count on it to run before the next one of another connection.
# No server promises that, so a change of the connection waits until each earlier command is answered or has blocked.
set ::observer [redis 127.0.0.1 $server_port]
set ::observer_id $::redis::id
set ::last_sender {}
# By connection: the number of missing replies, and the replies that the test has not read yet.
array set ::unanswered {}
array set ::unread {}

# Moves the next reply of a connection to `unread`.
proc receive {id} {
    if {[incr ::unanswered($id) -1] <= 0} { unset ::unanswered($id) }
    lappend ::unread($id) [catch {::redis::dispatch_at_once $id read} reply] $reply
}

proc blocked_count {} { getInfoProperty [$::observer info clients] blocked_clients }

proc wait_for_earlier_commands {} {
    set deadline [expr {[clock seconds] + $::reply_timeout}]
    while {[array size ::unanswered] > 0 && [array size ::unanswered] > [blocked_count]} {
        foreach id [array names ::unanswered] {
            if {$::redis::fd($id) eq {}} { unset ::unanswered($id) }
            while {[info exists ::unanswered($id)] && $::redis::fd($id) ne {} && [is_readable $::redis::fd($id) 1]} { receive $id }
        }
        if {[clock seconds] > $deadline} {
            array unset ::unanswered *
            error "assertion:a command is neither answered nor blocked after $::reply_timeout s"
        }
    }
}

rename ::redis::__dispatch__ ::redis::dispatch_at_once
proc ::redis::__dispatch__ {id method args} {
    if {$method eq "read"} {
        if {[lappend ::unread($id)] eq {}} { receive $id }
        set ::unread($id) [lassign $::unread($id) code reply]
        return -code $code $reply
    } elseif {$method eq "close"} {
        unset -nocomplain ::unanswered($id) ::unread($id)
    } elseif {$id != $::observer_id && [info command ::redis::__method__$method] eq {}} {
        if {$id ne $::last_sender} wait_for_earlier_commands
        set ::last_sender $id
        if {$::redis::deferred($id)} { incr ::unanswered($id) }
    }
    tailcall ::redis::dispatch_at_once $id $method {*}$args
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
