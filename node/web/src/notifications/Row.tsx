import { useEffect, useRef } from 'preact/hooks';
import { Face } from '../parts/Face';
import { Icon, type IconName } from '../parts/Icon';
import { personOf } from '../people';
import { ago, dateAndTime } from '../texts';
import { isolated } from '../userText';
import { archive, markRead, see } from './inbox';
import { texts } from './texts';
import type { Item } from './types';

const ICONS: Record<string, IconName> = {
  follow: 'follow',
  follow_request: 'follow',
  follow_accepted: 'done',
  post: 'write',
  like: 'like',
  comment: 'comment',
  mention: 'mention',
  share: 'share',
  chat_message: 'chat',
  chat_mention: 'mention',
  chat_invitation: 'people',
  drive_pin: 'drive',
  drive_share: 'drive',
  announcement: 'announcement',
  poll_ended: 'done',
  report: 'report',
  video_ready: 'video',
  video_failed: 'video',
};

/** "ann and 11 others", " follow you". */
function sentence({ category, actors, others }: Item): [names: string, did: string] {
  const { names, did, didOther, titles, titleOther } = texts.value;
  const count = actors.length + others;
  if (!count) return [titles[category] ?? titleOther, ''];
  const called = actors.map((it) => isolated(personOf(it.user)?.display_name || it.handle));
  return [names(called, count), did[category]?.(count > 1) ?? didOther];
}

/** What has a page for all of its kind. */
const PAGES: Record<string, string> = {
  follow_request: '/people/requests',
  report: '/moderation',
  video_ready: '/settings/files',
  video_failed: '/settings/files',
};
const linkOf = ({ category, link }: Item) => PAGES[category] ?? link;

/** A notification in the list. It is seen when it was on the screen, and read when it was opened. */
export const Row = ({ item, isFiltered }: { item: Item; isFiltered: boolean }) => {
  const element = useRef<HTMLElement>(null);
  useEffect(() => {
    // All older ones would count as seen too, also those that the filter hides.
    if (item.is_seen || isFiltered) return;
    const watcher = new IntersectionObserver((entries) => {
      if (entries.some((it) => it.isIntersecting)) see(item);
    });
    watcher.observe(element.current!);
    return () => watcher.disconnect();
  }, [item, isFiltered]);
  const [names, did] = sentence(item);
  return (
    <article ref={element} class={`notice ${item.is_read ? '' : 'unread'}`}>
      <Faces item={item} />
      <div>
        <a href={linkOf(item)} onClick={() => markRead(item)}>
          {!item.is_read && <span class="unseen">{texts.value.unread}: </span>}
          <b>{names}</b>
          {did}
        </a>
        {item.excerpt && <p dir="auto">{item.excerpt}</p>}
        <time dateTime={item.created_at} title={dateAndTime(item.created_at)}>
          {ago(item.created_at)}
        </time>
      </div>
      <button type="button" class="plain" aria-label={texts.value.archive(names + did)} onClick={() => archive(item)}>
        <Icon name="archive" />
      </button>
    </article>
  );
};

/** The latest two who did it, and what it is about. */
const Faces = ({ item: { actors, category } }: { item: Item }) => (
  <div class="faces" aria-hidden="true">
    {actors
      .slice(0, 2)
      .reverse()
      .map((it) => (
        <Face key={it.user} user={it.user} handle={it.handle} />
      ))}
    <Icon name={ICONS[category] ?? 'bell'} />
  </div>
);
