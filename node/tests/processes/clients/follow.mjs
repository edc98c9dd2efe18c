// Follows a channel with the client of others, unchanged, and says what it gets: one object of JSON a line.
//
// node follow.mjs MODULES TRANSPORT ENCODING URL TOKEN CHANNEL HANDLE PASSWORD

const [modules, transport, encoding, url, token, channel, handle, password] = process.argv.slice(2);
const isProtobuf = encoding === 'protobuf';
const { Centrifuge } = await import(`${modules}/centrifuge/build/${isProtobuf ? 'protobuf/' : ''}index.mjs`);
// Whoever speaks Protobuf gets data as bytes.
const read = (data) => (isProtobuf ? JSON.parse(new TextDecoder().decode(data)) : data);
const write = (data) => (isProtobuf ? new TextEncoder().encode(JSON.stringify(data)) : data);
const say = (what) => process.stdout.write(`${JSON.stringify(what)}\n`);

// Asked for when the first one has expired.
const getToken = async () => {
  const [headers, body] = [{ 'content-type': 'application/json' }, JSON.stringify({ handle, password })];
  return (await (await fetch(`${url}/v2/sessions`, { method: 'POST', headers, body })).json()).token;
};
const base = transport === 'websocket' ? url.replace('http', 'ws') : url;
const client = new Centrifuge([{ transport, endpoint: `${base}/connection/${transport}` }], {
  token,
  getToken,
  emulationEndpoint: `${url}/emulation`,
  minReconnectDelay: 50,
  maxReconnectDelay: 500,
});
const subscription = client.newSubscription(channel, { minResubscribeDelay: 50, maxResubscribeDelay: 500 });
client.on('connected', () => say({ connected: true }));
client.on('connecting', ({ code, reason }) => say({ connecting: code, reason }));
client.on('disconnected', ({ code, reason }) => {
  say({ disconnected: code, reason });
  // A client that is going to reconnect has the state `connecting` once this event is handled.
  setImmediate(() => say({ later: client.state }));
});
const ask = async () => {
  const { user } = read((await client.rpc('ReadOwnAccount')).data);
  const { publications } = await subscription.history({ limit: 10 });
  const refused = await client.rpc('ReadOwnAccount', write('text')).catch(({ code }) => code);
  say({ me: user, past: publications.map(({ offset }) => offset), refused });
};
subscription.on('subscribed', ({ wasRecovering, recovered }) => {
  say({ subscribed: true, wasRecovering, recovered });
  ask().catch(({ code }) => say({ error: code }));
});
subscription.on('error', ({ error }) => say({ error: error.code }));
subscription.on('publication', ({ offset, data }) => say({ offset, data: read(data) }));
subscription.subscribe();
client.connect();
// Whoever has started it is gone, or has had enough.
process.stdin.on('end', () => process.exit(0)).resume();
