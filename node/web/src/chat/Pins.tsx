import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { call } from '../api/client';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { useAttempts } from '../parts/work';
import { date } from '../texts';
import { Attachments } from './Attachments';
import { conversations } from './conversations';
import { Formatted } from './Formatted';
import { Emblem, Head, nameOf, titleOf } from './parts';
import { canPin } from './rules';
import { texts } from './texts';
import type { ChatEvent, Conversation, Message } from './types';

export const setPinned = (conversation: string, seq: number, isPinned: boolean) =>
  call(isPinned ? 'put' : 'delete', '/v2/conversations/{conversation}/pins/{seq}', { path: { conversation, seq } });

/** The pinned messages of a conversation. They are read again when pins or messages change. */
export function usePins(id: string) {
  const pins = useSignal<readonly Message[] | null>(null);
  const { error, attempt } = useAttempts();
  const latest = useRef(0);
  const load = () =>
    attempt(async () => {
      const turn = ++latest.current;
      const { items: messages } = await call('get', '/v2/conversations/{conversation}/pins', {
        path: { conversation: id },
      });
      if (turn === latest.current) pins.value = messages;
    });
  useEffect(() => {
    const onEvent = ({ change, message }: ChatEvent) =>
      (change === 'settings' || pins.value?.some((it) => it.seq === message?.seq)) && load();
    void load();
    return conversations().listen({ id, onEvent, onGap: load });
  }, [id]);
  return { pins: pins.value, error: error.value, load };
}

/** The page of pinned messages. */
export const Pins = ({ conversation }: { conversation: Conversation }) => {
  const id = conversation.conversation;
  const { pins, error, load } = usePins(id);
  const unpinning = useAttempts();
  const said = texts.value;
  return (
    <>
      <Head title={titleOf(conversation)} back={`/chat/${id}`} emblem={<Emblem of={conversation} />} note={said.pins} />
      <Problem error={error ?? unpinning.error.value} onRetry={load} />
      <div class="chat-sheet">
        {!pins && !error && <Ghosts />}
        {pins?.length === 0 && <Empty title={said.noPins} />}
        <ul class="chat-pins">
          {pins?.map(({ seq, author, state, body, files, created_at }) => (
            <li key={seq}>
              <div class="row">
                <p>
                  <b>
                    <bdi>{nameOf(author)}</bdi>
                  </b>{' '}
                  <time dateTime={created_at}>{date(created_at)}</time>
                </p>
                {canPin(conversation) && (
                  <button
                    type="button"
                    class="button"
                    onClick={() => unpinning.attempt(() => setPinned(id, seq, false))}
                  >
                    {said.unpin}
                  </button>
                )}
              </div>
              <div class={`bubble is-${state}`}>
                {author && files.length > 0 && <Attachments owner={author.user} files={files} />}
                {state === 'visible' ? <Formatted text={body} /> : <p>{said.states[state]}</p>}
              </div>
            </li>
          ))}
        </ul>
      </div>
    </>
  );
};
