import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { Recommended } from '../discovery/Recommended';
import { following } from '../following';
import { Perched } from '../parts/Bird';
import { Empty } from '../parts/Empty';
import { Face } from '../parts/Face';
import { Icon } from '../parts/Icon';
import { type Person, personOf } from '../people';
import { Suggested } from '../people/Suggested';
import { Composer } from '../posts/Composer';
import { chooseOrder, type FeedOrder, feedOrder, homeList, type PostList, publicList } from '../posts/lists';
import { Posts } from '../posts/Posts';
import { me } from '../state';
import { texts } from '../texts';
import { useTitle } from '../title';

const PERCHED_MAX = 24;
/** The feed learns of a follow a moment later, and its channel does not bring earlier posts. */
const REFRESH_AFTER_MS = [0, 1_000, 5_000];

/** What those one follows have written, and a place to write. */
export const Home = () => {
  const list = homeList();
  useTitle(texts.value.home, list.fresh.value.length > 0);
  return (
    <>
      <h1 class="unseen">{texts.value.home}</h1>
      <FeedHeader at="/">
        <Order />
      </FeedHeader>
      <FirstFollows list={list} />
      <Posts list={list} channel={`feed:${me.value!.user}`} empty={<NoFeed />} />
    </>
  );
};

/** Suggests people when the feed is empty, and stays while their posts fill it. */
const FirstFollows = ({ list }: { list: PostList }) => {
  const wasEmpty = useRef(false);
  wasEmpty.current ||= list.items.value.length === 0 && !list.isLoading.value && list.isWhole;
  const count = following.value?.length;
  useEffect(() => {
    if (!wasEmpty.current || !count) return;
    const timers = REFRESH_AFTER_MS.map((it) => setTimeout(() => list.refresh(true), it));
    return () => timers.forEach(clearTimeout);
  }, [count]);
  return wasEmpty.current ? <Suggested /> : null;
};

/** What everybody has written. */
export const Everyone = () => {
  const list = publicList();
  useTitle(texts.value.everyone, list.fresh.value.length > 0);
  return (
    <>
      <h1 class="unseen">{texts.value.everyone}</h1>
      <FeedHeader at="/everyone" />
      <Posts list={list} channel="public:all" empty={<Empty title={texts.value.nothingYet} />} />
    </>
  );
};

/** Whom one follows, sitting in a row. */
const Wire = () => {
  const users = following.value;
  const rest = (users?.length ?? 0) - PERCHED_MAX;
  return (
    <ul class="wire wide-only" aria-label={texts.value.youFollow}>
      {users?.slice(0, PERCHED_MAX).map((user) => (
        <Sitting key={user} person={personOf(user)} />
      ))}
      {users?.length === 0 && (
        <li>
          <a href="/people">
            <span>{texts.value.findSome}</span>
            <Perched />
          </a>
        </li>
      )}
      {rest > 0 && (
        <li>
          <a class="rest" href="/people">
            {texts.value.more(rest)}
          </a>
        </li>
      )}
    </ul>
  );
};

const Sitting = ({ person }: { person: Person | null }) => (
  <li>
    {person && (
      <a href={`/u/${person.handle}`}>
        <span dir="auto">{person.display_name || person.handle}</span>
        {person.avatar ? <Face {...person} /> : <Perched handle={person.handle} />}
      </a>
    )}
  </li>
);

/** Whether the feed has the latest posts first, or the best. */
const Order = () => {
  const { order, orders } = texts.value;
  return (
    <label class="select order">
      <Icon name="order" />
      <select
        name="order"
        aria-label={order}
        value={feedOrder.value}
        onChange={(event) => chooseOrder(event.currentTarget.value as FeedOrder)}
      >
        {(Object.keys(orders) as FeedOrder[]).map((it) => (
          <option key={it} value={it}>
            {orders[it]}
          </option>
        ))}
      </select>
    </label>
  );
};

/** The top of every feed. All have the same, so that the tabs stay in place. */
export const FeedHeader = ({ at, children }: { at: string; children?: ComponentChildren }) => (
  <>
    <Wire />
    <Composer />
    <nav class="tabs feeds" aria-label={texts.value.posts}>
      <a href="/" aria-current={at === '/' ? 'page' : undefined}>
        {texts.value.following}
      </a>
      <a href="/for-you" aria-current={at === '/for-you' ? 'page' : undefined}>
        {texts.value.forYou}
      </a>
      <a href="/everyone" aria-current={at === '/everyone' ? 'page' : undefined}>
        {texts.value.everyone}
      </a>
      <a href="/trends" aria-current={at === '/trends' ? 'page' : undefined}>
        {texts.value.trends}
      </a>
      {children}
    </nav>
  </>
);

const NoFeed = () => (
  <Recommended query={{ kind: 'posts', limit: 10 }} title={texts.value.forYou} empty={<NothingAtAll />} />
);

const NothingAtAll = () => (
  <Empty title={texts.value.feedEmpty}>
    <p>{texts.value.feedEmptyMore}</p>
    <a class="button" href="/everyone">
      {texts.value.seeEveryone}
    </a>
  </Empty>
);
