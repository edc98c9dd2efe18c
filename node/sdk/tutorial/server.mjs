// A shop with its own customers, who get a feed and a chat from roost.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { Roost } from 'roost-sdk';

const { SHOP_ROOST: url = 'http://127.0.0.1:8080', SHOP_KEY: key, PORT = 3000 } = process.env;
const roost = new Roost({ url, token: key });

const ann = { id: 'customer-1', name: 'Ann' };
const ben = { id: 'customer-2', name: 'Ben', friend: ann };
ann.friend = ben;
const customers = [ann, ben];
for (const it of customers) {
  const account = { path: { external_id: it.id }, body: { display_name: it.name } };
  it.user = (await roost.call('put', '/v2/operator/users/{external_id}', account)).user;
}
for (const it of customers) {
  const toFriend = { actAs: it.id, path: { user: it.friend.user } };
  await roost.call('put', '/v2/me/following/{user}', toFriend);
  it.conversation = (await roost.call('put', '/v2/me/conversations/{user}', toFriend)).conversation;
}

async function answer({ pathname, searchParams }) {
  if (pathname === '/sdk.js')
    return ['text/javascript', readFileSync(new URL(import.meta.resolve('roost-sdk/browser')))];
  if (pathname !== '/session') return ['text/html', readFileSync(new URL('index.html', import.meta.url))];
  // A real shop takes the customer from its own log-in, never from the address.
  const { id, conversation } = customers.find((it) => it.name === searchParams.get('customer')) ?? ann;
  const wanted = { path: { external_id: id }, body: { ttl_seconds: 600 }, key: null };
  const session = await roost.call('post', '/v2/operator/users/{external_id}/tokens', wanted);
  return ['application/json', JSON.stringify({ ...session, url, conversation })];
}

const server = createServer((request, response) =>
  answer(new URL(`http://localhost${request.url}`)).then(
    ([type, body]) => response.writeHead(200, { 'content-type': type }).end(body),
    (error) => response.writeHead(502, { 'content-type': 'text/plain' }).end(error.message),
  ),
);
server.listen(PORT, '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`));
