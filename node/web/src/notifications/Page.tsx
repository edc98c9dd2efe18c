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
const row = (item: Item) => <Row item={item} />;

/** What has happened around the user, newest first. */
export const Notifications = () => {
  const list = inbox();
  const { empty, emptyMore, findPeople, newOnes } = texts.value;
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
  const shown = useComputed(() => list.items.value.filter((it) => it.notification !== archived.value?.notification));
  const items = shown.value;
  const isLoading = list.isLoading.value;
  return (
    <>
      <Head />
      <Offer />
      <Fresh list={list} text={newOnes} />
      <LongList items={items} keyOf={keyOf} role="list" label={notifications} onEnd={list.more} heights={list.heights}>
        {row}
      </LongList>
      <Problem error={list.problem.value} onRetry={list.retry} />
      {!items.length && isLoading && <Ghosts />}
      {!items.length && !isLoading && list.isWhole && (
        <Empty title={empty}>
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
