// Follows a channel until the returned function is called, and says all that happens to it.
import { Centrifuge } from 'centrifuge';

export type Heard =
  | { is: 'connecting' } // Also when it was lost: it is tried again without end.
  | { is: 'following'; offset: number | null }
  | { is: 'news'; data: unknown; offset: number | null }
  | { is: 'refused'; code: number; reason: string }; // For good.

// A node that died is soon replaced by another: people wait for it.
const PAUSES = { minReconnectDelay: 200, maxReconnectDelay: 5_000 };

// A WebSocket always carries the cookie of the app, which counts where no token is given. So a guest uses a stream.
function connection(token: string) {
  if (token) return new Centrifuge(`${location.origin.replace('http', 'ws')}/connection/websocket`, { token, ...PAUSES });
  return new Centrifuge([{ transport: 'http_stream', endpoint: `${location.origin}/connection/http_stream` }], {
    ...PAUSES,
    emulationEndpoint: `${location.origin}/emulation`,
    fetch: (address: string, options: RequestInit) => fetch(address, { ...options, credentials: 'omit' }),
  });
}

export function follow(channel: string, token: string, hear: (heard: Heard) => void) {
  const socket = connection(token);
  const followed = socket.newSubscription(channel);
  let isOver = false;
  const refuse = (code: number, reason: string) => {
    if (isOver) return;
    isOver = true;
    socket.disconnect();
    hear({ is: 'refused', code, reason });
  };
  socket.on('connecting', () => {
    if (!isOver) hear({ is: 'connecting' });
  });
  socket.on('disconnected', ({ code, reason }) => refuse(code, reason));
  followed.on('subscribed', ({ streamPosition }) => hear({ is: 'following', offset: streamPosition?.offset ?? null }));
  followed.on('unsubscribed', ({ code, reason }) => refuse(code, reason));
  followed.on('publication', ({ data, offset }) => hear({ is: 'news', data, offset: offset ?? null }));
  followed.subscribe();
  socket.connect();
  return () => {
    isOver = true;
    socket.disconnect();
  };
}
