// Is compiled against the installed package.
import { Roost } from 'roost-sdk';

const roost = new Roost({ url: 'http://127.0.0.1:8080' });
const { author } = await roost.call('post', '/v2/posts', { body: { body: 'e4', custom: { game: 7 } } });
for await (const post of roost.items('/v2/posts', { query: { author } })) {
  post.created_at satisfies string;
  // @ts-expect-error: a post has no such field.
  post.title;
}
// @ts-expect-error: the text is missing.
await roost.call('post', '/v2/posts', { body: {} });
// @ts-expect-error: the id is missing.
await roost.call('get', '/v2/posts/{post}');
// @ts-expect-error: there is no such route.
await roost.call('patch', '/v2/posts');
// @ts-expect-error: it is no list.
roost.items('/v2/me');
roost.live.follow(`chat:${author}`, { onNews: (it) => it.conversation satisfies string });
