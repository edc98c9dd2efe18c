// Calls the API from pages of several origins in a browser, its own one first, and says what each could do: one
// object of JSON.
//
// node origins.mjs MODULES BROWSER URL TOKEN PAGE...

import { launch } from './browser.mjs';

const [, , url, token, ...others] = process.argv.slice(2);

const browser = await launch();
const page = await browser.newPage();

// Runs in the page. Null is what the browser does not let it have.
const use = async ([to, bearer]) => {
  const authorization = `Bearer ${bearer}`;
  const attempt = async (path, options) => {
    const answer = await fetch(to + path, options).catch(() => null);
    return answer && { status: answer.status, hasId: answer.headers.has('x-request-id') };
  };
  const post = { 'content-type': 'application/json', 'idempotency-key': 'one', authorization };
  const socket = new Promise((resolve) => {
    const opened = new WebSocket(`${to.replace('http', 'ws')}/connection/websocket`);
    // Without a token: only the cookie could say who it is.
    opened.onopen = () => opened.send('{"id":1,"connect":{}}\n{"id":2,"rpc":{"method":"ReadOwnAccount"}}');
    opened.onmessage = ({ data }) => {
      const reply = data
        .split('\n')
        .map((line) => JSON.parse(line))
        .find(({ id }) => id === 2);
      if (reply) resolve(reply.error?.code ?? 'served');
    };
    opened.onclose = () => resolve(null);
  });
  return {
    read: await attempt('/v2/me', { headers: { authorization } }),
    written: await attempt('/v2/posts', { method: 'POST', headers: post, body: '{"body":"hello"}' }),
    byCookie: await attempt('/v2/me', { credentials: 'include' }),
    socket: await socket,
  };
};

await page.goto(url);
await page.evaluate(
  (authorization) => fetch('/session', { method: 'PUT', headers: { authorization } }),
  `Bearer ${token}`,
);
const told = {};
for (const place of [url, ...others]) {
  await page.goto(place);
  told[place] = await page.evaluate(use, [url, token]);
}
process.stdout.write(JSON.stringify(told));
await browser.close();
