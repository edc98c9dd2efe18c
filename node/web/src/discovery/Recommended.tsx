import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { place } from '../address';
import { call } from '../api/client';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { useWork } from '../parts/work';
import { learn, learnPeople, personOf } from '../people';
import { learnEngagement } from '../posts/engagement';
import { PostCard } from '../posts/PostCard';
import { sendViews } from '../posts/views';
import { me } from '../state';
import { texts } from '../texts';
import { isolated } from '../userText';

type Reason = Schemas['RecommendationReason'];
type Query = { kind: 'posts' | 'videos' | 'people'; limit: number; after?: string };

/** User and item of what was dismissed in this tab. It keeps its row, to take that back. */
const dismissed = signal<readonly string[]>([]);
const keyOf = (item: string) => `${me.value?.user} ${item}`;
export const isDismissed = (item: string) => dismissed.value.includes(keyOf(item));

async function read(query: Query) {
  await sendViews();
  const { items } = await call('get', '/v2/me/recommendations', { query });
  learnPeople(items.flatMap((it) => it.person ?? []));
  learn(items.flatMap((it) => it.post ?? []));
  for (const { post } of items) if (post) learnEngagement(post.post, post.engagement);
  return items;
}

/** Reads recommendations, after the server has learnt what was seen. Going back shows the same ones again. */
export const useRecommended = (query: Query) =>
  useLoaded(`recommended ${query.kind} ${query.after} ${query.limit}`, () => read(query), place.peek().top !== null);

/** The item whose button was pressed last. Its row is made anew, and takes the focus along. */
let pressed = '';

/** Why a post or a person is recommended, and the button "Not interested". */
export const Why = ({ item, reason }: { item: string; reason: Reason }) => {
  const { isBusy, error, run } = useWork();
  const { reasons, notInterested, notShownAgain, undo } = texts.value;
  const isOff = isDismissed(item);
  const via = 'user' in reason ? personOf(reason.user) : undefined;
  const toggle = () =>
    run(async () => {
      await call(isOff ? 'delete' : 'put', '/v2/me/recommendations/dismissed/{item}', { path: { item } });
      pressed = item;
      const others = dismissed.value.filter((it) => it !== keyOf(item));
      dismissed.value = isOff ? others : [...others, keyOf(item)];
    });
  const button = useRef<HTMLButtonElement>(null);
  useEffect(() => {
    if (pressed !== item) return;
    pressed = '';
    button.current?.focus();
  }, [isOff]);
  const why = via === null ? '' : reasons[reason.kind](isolated(via?.display_name || via?.handle || ''));
  return (
    <div class="why">
      <span>{isOff ? notShownAgain : why}</span>
      <button
        ref={button}
        type="button"
        class="plain"
        disabled={isBusy}
        title={isOff ? undo : notInterested}
        onClick={toggle}
      >
        <Icon name={isOff ? 'again' : 'close'} />
        <span class="unseen">{isOff ? undo : notInterested}</span>
      </button>
      <Problem error={error.value} />
    </div>
  );
};

type Props = { query: Query; title?: string; empty?: ComponentChildren };

/** Recommended posts. With `empty` they are the page; otherwise an addition, which shows only if there are any. */
export const Recommended = ({ query, title, empty }: Props) => {
  const { value, error, load } = useRecommended(query);
  const items = value.value;
  if (!items) return empty ? error.value ? <Problem error={error.value} onRetry={load} /> : <Ghosts /> : null;
  if (!items.length) return <>{empty}</>;
  const more = () => load().then(() => scrollTo(0, 0));
  return (
    <section class="recommended">
      {title && <h2 class="section">{title}</h2>}
      {items.map(({ post, reason }) => {
        if (!post) return null;
        const why = <Why key={post.post} item={post.post} reason={reason} />;
        if (isDismissed(post.post)) return why;
        return (
          <PostCard key={post.post} post={post}>
            {why}
          </PostCard>
        );
      })}
      {empty && (
        <>
          <Problem error={error.value} />
          <button type="button" class="button wide" onClick={more}>
            {texts.value.showOthers}
          </button>
        </>
      )}
    </section>
  );
};
