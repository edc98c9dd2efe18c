// Runs the HTTP cache tests (https://cache-tests.fyi) against a cache: `node http_cache.mjs MODULES`.
// It prints the port of its origin, reads the URL of a cache in front of that, and prints what became of the tests
// that every cache has to pass: null, or why one has failed.

import http from 'node:http'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'

const modules = pathToFileURL(`${process.argv[2]}/`)
const load = async path => (await import(new URL(path, modules))).default

const handlers = new Map()
for (const name of ['config', 'state', 'test']) {
  handlers.set(name, await load(`http-cache-tests/server/handle-${name}.mjs`))
}
const origin = http.createServer((request, response) => {
  const [name, ...rest] = new URL(request.url, 'http://origin').pathname.split('/').slice(1)
  const handle = handlers.get(name)
  if (handle) return handle(rest, request, response)
  response.writeHead(404).end()
})
origin.listen(0, '127.0.0.1')
await once(origin, 'listening')

const print = console.log
print(origin.address().port)
// The tests report there as well.
console.log = console.error

const [url] = await once(createInterface({ input: process.stdin }), 'line')
const suites = await load('http-cache-tests/tests/index.mjs')
const { runTests, getResults } = await import(new URL('http-cache-tests/client/runner.mjs', modules))
const isRequired = test => !test.browser_only && (test.kind ?? 'required') === 'required'
const required = suites.flatMap(suite => suite.tests).filter(isRequired)
// Each batch of 100 tests waits for seconds, so only those run whose results count.
await runTests([{ tests: required }], await load('node-fetch/lib/index.mjs'), false, url)

const results = getResults()
const told = ({ id }) => [id, results[id] === true ? null : String(results[id])]
print(JSON.stringify(Object.fromEntries(required.map(told))))
process.exit()
