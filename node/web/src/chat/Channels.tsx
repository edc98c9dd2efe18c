import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { call } from '../api/client';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { texts as common } from '../texts';
import { Emblem, Head, titleOf } from './parts';
import { byCategory } from './rules';
import { texts } from './texts';
import type { Conversation } from './types';

const PAGE_CHANNELS = 100;

/** The public channels by category. Those without one follow, the newest first. */
export const Channels = () => {
  const found = useSignal<{ channels: readonly Conversation[]; next: string | null } | null>(null);
  const { isBusy, error, run } = useWork();
  const { channels = [], next = null } = found.value ?? {};
  const said = texts.value;
  const readMore = () =>
    run(async () => {
      const page = await call('get', '/v2/channels', {
        query: { limit: PAGE_CHANNELS, ...(next && { cursor: next }) },
      });
      found.value = { channels: [...channels, ...page.items], next: page.next ?? null };
    });
  useEffect(() => void readMore(), []);
  return (
    <>
      <Head title={said.publicChannels} back="/chat" />
      <Problem error={error.value} onRetry={readMore} />
      <div class="chat-sheet">
        {!found.value && !error.value && <Ghosts />}
        {found.value && !channels.length && (
          <Empty title={said.noChannels}>
            <p>{said.noChannelsMore}</p>
          </Empty>
        )}
        {byCategory(channels).map(([name, members]) => (
          <div key={name} class="chat-category">
            <h2 dir="auto">{name}</h2>
            <Rows channels={members} />
          </div>
        ))}
        <Rows channels={channels.filter((it) => !it.category)} />
        {next && (
          <button type="button" class="button chat-more" disabled={isBusy} onClick={readMore}>
            {common.value.showMore}
          </button>
        )}
      </div>
    </>
  );
};

const Rows = ({ channels }: { channels: readonly Conversation[] }) => (
  <ul class="chat-rows">
    {channels.map((it) => (
      <li key={it.conversation}>
        <a href={`/chat/${it.conversation}`}>
          <Emblem of={it} />
          <div>
            <b>
              <bdi>{titleOf(it)}</bdi>
            </b>
          </div>
          <div>
            {texts.value.memberCount(it.members)}
            {it.topic && (
              <p>
                · <bdi>{it.topic}</bdi>
              </p>
            )}
          </div>
        </a>
      </li>
    ))}
  </ul>
);
