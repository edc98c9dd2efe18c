// Plays in a terminal: type the number of a cell. It needs the npm packages centrifuge and ws.
//
// node play.cjs ROOM NAME [ADDRESS]

const { createInterface } = require('node:readline');
const { Centrifuge } = require('centrifuge');

const [room, name, address = '127.0.0.1:8080'] = process.argv.slice(2);
const options = { token: `guest-${name}`, websocket: require('ws'), maxReconnectDelay: 1000 };
const client = new Centrifuge(`ws://${address}/connection/websocket`, options);
const complain = (error) => console.log(error.message);

const changes = client.newSubscription(`room:${room}`, { maxResubscribeDelay: 1000 });
changes.on('publication', ({ data: { board, phase } }) => {
  const cells = board.map((mark, cell) => `${mark ?? cell}${cell % 3 === 2 ? '\n' : ' '}`);
  const status = phase.turn ? `${phase.turn.mark} to move` : phase.won ? `${phase.won} has won` : phase;
  console.log(`\n${cells.join('')}${status}`);
});
changes.on('subscribed', ({ recovered }) => {
  if (!recovered) client.rpc('JoinRoom', { room }).then(({ data }) => console.log(`you are ${data}`), complain);
});
changes.subscribe();
client.connect();

createInterface({ input: process.stdin })
  .on('line', (line) => client.rpc('Play', { room, cell: Number.parseInt(line, 10) }).catch(complain))
  .on('close', () => client.disconnect());
