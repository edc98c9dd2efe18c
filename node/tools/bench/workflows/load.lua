-- The script of wrk for run.mts. Each thread has one connection, so that it can choose a node and time its own requests:
-- wrk adds estimated samples to the latencies that it reports.
--
-- Arguments: the path with KEY in it, the body, the expected status and body, and the ports of the nodes.

local ffi = require("ffi")
ffi.cdef("typedef struct { long seconds, nanoseconds; } timespec; int clock_gettime(int, timespec *);")
local CLOCK_MONOTONIC, time = 1, ffi.new("timespec")

local function milliseconds()
    ffi.C.clock_gettime(CLOCK_MONOTONIC, time)
    return tonumber(time.seconds) * 1e3 + tonumber(time.nanoseconds) / 1e6
end

local threads = {}

function setup(thread)
    table.insert(threads, thread)
    thread:set("number", #threads)
end

local started_at, before, after, status_expected, body_expected, sent_at
local sent = 0
latencies, span = {}, 0

function init(arguments)
    status_expected, body_expected = tonumber(arguments[3]), arguments[4]
    wrk.thread.addr = wrk.lookup(wrk.host, arguments[5 + (number - 1) % (#arguments - 4)])[1]
    local text = wrk.format("POST", arguments[1], { ["Content-Type"] = "application/json" }, arguments[2])
    before, after = text:match("^(.-)KEY(.*)$")
end

function request()
    sent, sent_at = sent + 1, milliseconds()
    return before .. number .. "-" .. sent .. after
end

function response(status, _, body)
    local now = milliseconds()
    if status ~= status_expected or body ~= body_expected then
        failure = status .. " " .. tostring(body)
        wrk.thread:stop()
    else
        started_at = started_at or sent_at
        span = now - started_at
        table.insert(latencies, now - sent_at)
    end
end

-- The last line is JSON: in milliseconds, the duration, the sum of the times from each thread's first request to its last response, and the latencies.
function done(summary)
    local all, spans, errors = {}, 0, summary.errors
    local lost = errors.connect + errors.read + errors.write + errors.timeout
    local failure = lost > 0 and lost .. " socket errors or timeouts"
    for _, thread in ipairs(threads) do
        failure = thread:get("failure") or failure
        spans = spans + thread:get("span")
        for _, latency in ipairs(thread:get("latencies")) do table.insert(all, string.format("%.3f", latency)) end
    end
    if failure then
        io.stderr:write("unexpected response: ", failure, "\n")
        os.exit(1)
    end
    print(string.format('{"duration":%f,"spans":%f,"latencies":[%s]}', summary.duration / 1e3, spans, table.concat(all, ",")))
end
