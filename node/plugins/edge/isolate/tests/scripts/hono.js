import { Hono } from 'hono';
import { getCookie, getSignedCookie, setCookie, setSignedCookie } from 'hono/cookie';
import { cors } from 'hono/cors';
import { etag } from 'hono/etag';
import { jwt, sign } from 'hono/jwt';
import { logger } from 'hono/logger';
import { streamSSE, streamText } from 'hono/streaming';

const app = new Hono();
app.use(logger(), cors());

app.get('/users/:name', etag(), (c) => c.json({ name: c.req.param('name'), tab: c.req.query('tab') }));

app.post('/login', async (c) => {
  const { name } = await c.req.json();
  setCookie(c, 'theme', 'dark');
  await setSignedCookie(c, 'user', name, c.env.TEXT, { httpOnly: true });
  return c.text(await sign({ sub: name }, 'secret', 'HS256'));
});

app.get('/me', jwt({ secret: 'secret', alg: 'HS256' }), async (c) =>
  c.json([c.get('jwtPayload').sub, getCookie(c, 'theme'), await getSignedCookie(c, c.env.TEXT, 'user')]),
);

app.post('/form', async (c) => {
  const { a, file } = await c.req.parseBody();
  return c.json([a, await file?.text()]);
});

app.get('/stream', (c) =>
  streamText(c, async (stream) => {
    await stream.writeln('one');
    await stream.sleep(2);
    await stream.pipe(new Response('two\n').body);
    await stream.write('three');
  }),
);

app.get('/events', (c) => streamSSE(c, (stream) => stream.writeSSE({ event: 'tick', data: '1' })));

export default app;
