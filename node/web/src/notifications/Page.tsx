import { useComputed } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { place } from '../address';
import { follow } from '../api/client';
import { Empty } from '../parts/Empty';
import { Fresh } from '../parts/Fresh';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { LongList } from '../parts/LongList';
import { Problem } from '../parts/Problem';
import { Toast } from '../parts/Toast';
import { useWork } from '../parts/work';
import { me } from '../state';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { archived, hear, inbox, markAllRead, problem, undoArchiving } from './inbox';
import { Row } from './Row';
import { Offer } from './ThisDevice';
import { texts } from './texts';
import type { Item } from './types';
import { unread } from './unread';

const keyOf = (item: Item) => item.notification;
const isMention = (item: Item) => item.category === 'mention' || item.category === 'chat_mention';
/** Rows that fill a screen. A filtered list reads on until it has them. */
const ROWS_MIN = 20;

/** What has happened around the user, newest first. */
export const Notifications = ({ onlyMentions = false }: { onlyMentions?: boolean }) => {
  const list = inbox();
  const { empty, emptyMore, findPeople, newOnes, all, mentions, noMentions } = texts.value;
  const { notifications, thatIsAll } = common.value;
  useTitle(notifications, list.fresh.value.length > 0);
  useEffect(() => {
    // A user who opens the page sees the latest; one who returns sees what was there.
    let isShown = place.value.top === null;
    return follow(`notifications:${me.value!.user}`, {
      onNews: hear,
      onGap: () => {
        void list.refresh(isShown);
        isShown = false;
      },
    });
  }, [list]);
  const shown = useComputed(() =>
    list.items.value.filter(
      (it) => it.notification !== archived.value?.notification && (!onlyMentions || isMention(it)),
    ),
  );
  const items = shown.value;
  const isLoading = list.isLoading.value;
  const isShort = onlyMentions && items.length < ROWS_MIN && !isLoading && !list.problem.value;
  useEffect(() => {
    if (isShort) void list.more();
  });
  return (
    <>
      <Head />
      <nav class="tabs" aria-label={notifications}>
        <a href="/notifications" aria-current={onlyMentions ? undefined : 'page'}>
          {all}
        </a>
        <a href="/notifications/mentions" aria-current={onlyMentions ? 'page' : undefined}>
          {mentions}
        </a>
      </nav>
      <Offer />
      {(!onlyMentions || list.fresh.value.some(isMention)) && <Fresh list={list} text={newOnes} />}
      <LongList
        items={items}
        keyOf={keyOf}
        role="list"
        label={notifications}
        onEnd={isLoading || list.problem.value ? undefined : list.more}
        heights={list.heights}
      >
        {(item) => <Row item={item} isFiltered={onlyMentions} />}
      </LongList>
      <Problem error={list.problem.value} onRetry={list.retry} />
      {!items.length && isLoading && <Ghosts />}
      {!items.length && !isLoading && list.isWhole && (
        <Empty title={onlyMentions ? noMentions : empty}>
          <p>{emptyMore}</p>
          <a class="button" href="/people">
            {findPeople}
          </a>
        </Empty>
      )}
      {items.length > 10 && list.isWhole && <p class="end">{thatIsAll}</p>}
      <Undo />
    </>
  );
};

const Head = () => {
  const { isBusy, run } = useWork();
  const { markAllRead: name, settings } = texts.value;
  return (
    <header class="notices-head">
      <h1>{common.value.notifications}</h1>
      <button type="button" class="plain" disabled={isBusy.value || !unread.value} onClick={() => run(markAllRead)}>
        {name}
      </button>
      <a class="plain" href="/notifications/settings" aria-label={settings}>
        <Icon name="settings" />
      </a>
    </header>
  );
};

/** Takes back what was archived last, and says what has gone wrong. */
const Undo = () => {
  const button = useRef<HTMLButtonElement>(null);
  const item = archived.value;
  // The button that was pressed is gone.
  useEffect(() => {
    if (item) button.current?.focus({ preventScroll: true });
  }, [item]);
  return (
    <Toast error={problem.value}>
      {item && (
        <p>
          {texts.value.archived}
          <button ref={button} type="button" onClick={undoArchiving}>
            {texts.value.undo}
          </button>
        </p>
      )}
    </Toast>
  );
};
