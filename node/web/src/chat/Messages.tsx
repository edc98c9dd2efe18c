import { useComputed } from '@preact/signals';
import { Fragment } from 'preact';
import { useLayoutEffect, useMemo } from 'preact/hooks';
import { type History, unreadOf } from 'roost-sdk';
import { connection } from '../api/client';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { type Presence, usePresence } from '../presence/usePresence';
import { ago, texts as common, date } from '../texts';
import { isolated } from '../userText';
import { useActivity, useMarkRead } from './activity';
import { Bubble, PendingBubble } from './Bubble';
import { Composer } from './Composer';
import { conversations } from './conversations';
import { editOf } from './drafts';
import { usePins } from './Pins';
import { Emblem, excerptOf, Head, nameOf, titleOf } from './parts';
import { Request } from './Request';
import { canWrite, readInThread } from './rules';
import { useScroll } from './scroll';
import { texts } from './texts';
import type { Conversation, Message } from './types';

type Props = { conversation: Conversation; thread: number | null };

/** `sought`: the message that a search has led to. `onClose` gets the messages that were shown last. */
type OpenProps = Props & { sought: number | null; onClose: (shown: readonly Message[]) => void };

/** An open conversation, or one of its threads. */
export const Messages = ({ conversation, thread, sought, onClose }: OpenProps) => {
  const id = conversation.conversation;
  const history = useMemo(() => conversations().history(id, { thread, sought }), []);
  useLayoutEffect(() => history.open(), []);
  useLayoutEffect(() => () => onClose(history.messages.peek()), []);
  const [messages, from] = [history.messages.value, history.from.value];
  const { others, typing } = useActivity(conversation);
  const { markRead, error } = useMarkRead(id);
  const read = conversation.counts?.read ?? 0;
  const scroll = useScroll(history, read, (last) => {
    const seen = messages.map((it) => it.seq).filter((it) => it <= last);
    void markRead(thread ? readInThread(read, seen) : last);
  });
  const unread = thread ? 0 : unreadOf(conversation, conversations().user);
  const said = texts.value;
  return (
    <>
      <Top conversation={conversation} thread={thread} />
      <Problem error={history.problem.value ?? error} onRetry={history.refresh} />
      {from !== null && <OutOfReach history={history} />}
      {scroll.hasSkipped && unread > 0 && (
        <div class="chat-skipped" role="note">
          <p>{said.unreadAbove(unread)}</p>
          <button type="button" class="button" onClick={scroll.toEnd}>
            {said.markRead}
          </button>
        </div>
      )}
      <div
        class="chat-history"
        ref={scroll.element}
        role="region"
        aria-label={said.messages}
        tabIndex={0}
        onScroll={scroll.onScroll}
      >
        <div>
          {from === null && !history.problem.value && <Ghosts />}
          {Boolean(from) && (
            <button type="button" class="button chat-more" onClick={history.readEarlier}>
              {said.earlier}
            </button>
          )}
          {(from !== null || history.pending.value.length > 0) && (
            <Rows
              key={from === null ? 'unsent' : 'all'}
              conversation={conversation}
              history={history}
              positions={others.map((it) => it.read)}
            />
          )}
        </div>
      </div>
      <div class="chat-foot">
        {!scroll.isAtEnd && (
          <button type="button" class="button" onClick={scroll.toEnd}>
            <Icon name="down" />
            {unread ? common.value.unread(unread) : said.toLatest}
          </button>
        )}
        <p class="typing">{typing.length > 0 && said.typing(typing.map(nameOf).map(isolated))}</p>
      </div>
      {from !== null && <Spoken latest={messages.at(-1)} />}
      {conversation.is_request && <Request conversation={conversation} />}
      {canWrite(conversation) ? (
        <Composer conversation={conversation} history={history} members={others} onSent={scroll.toEnd} />
      ) : (
        <p class="end">{common.value.problems['conversation_read_only']}</p>
      )}
    </>
  );
};

const Top = ({ conversation, thread }: Props) => {
  const { conversation: id, peer } = conversation;
  const presence = usePresence(peer ? [peer.user] : []).get(peer?.user ?? '');
  const said = texts.value;
  if (thread) return <Head title={said.thread} back={`/chat/${id}`} note={titleOf(conversation)} />;
  return (
    <Head
      title={titleOf(conversation)}
      back="/chat"
      emblem={<Emblem of={conversation} presence={presence} />}
      note={noteOf(conversation, presence)}
    >
      <a class="plain tool" href={`/chat/${id}/search`} aria-label={said.search} title={said.search}>
        <Icon name="search" />
      </a>
      <a class="plain tool" href={`/chat/${id}/pins`} aria-label={said.pins} title={said.pins}>
        <Icon name="pin" />
      </a>
      <a class="plain tool" href={`/chat/${id}/details`} aria-label={said.details} title={said.details}>
        <Icon name="details" />
      </a>
    </Head>
  );
};

/** Shows a sought message by itself, where the list does not go back as far. */
const OutOfReach = ({ history: { sought, from, known } }: { history: History }) => {
  const message = sought && sought < from.value! ? known.value.get(sought) : null;
  if (!message) return null;
  return (
    <div class="chat-sought" role="note" tabIndex={0}>
      <p class="hint">{texts.value.tooFarBack}</p>
      <b dir="auto">{nameOf(message.author)}</b> <time dateTime={message.created_at}>{date(message.created_at)}</time>
      <p dir="auto">{excerptOf(message)}</p>
    </div>
  );
};

function noteOf({ kind, members, peer, topic }: Conversation, presence: Presence | undefined) {
  const { memberCount, lastSeen, statuses } = texts.value;
  if (connection.value !== 'live') return common.value.connecting;
  if (kind !== 'direct') return topic ? `${memberCount(members)} · ${isolated(topic)}` : memberCount(members);
  if (!presence) return peer ? `@${peer.handle}` : '';
  return presence.last_seen_at ? lastSeen(ago(presence.last_seen_at)) : statuses[presence.status];
}

/** Has screen readers say new messages of others. The list itself is not live: earlier pages would be read out. */
const Spoken = ({ latest }: { latest: Message | undefined }) => {
  const first = useMemo(() => latest?.seq, []);
  const isNew = latest?.state === 'visible' && latest.seq !== first && latest.author?.user !== conversations().user;
  return (
    <p class="unseen" role="status">
      {isNew && `${nameOf(latest.author)}: ${excerptOf(latest)}`}
    </p>
  );
};

const dayOf = (message: Message | undefined) => message && new Date(message.created_at).toDateString();

/** `positions`: how far each of the other members has read. */
type RowsProps = { conversation: Conversation; history: History; positions: readonly number[] };

const Rows = ({ conversation, history, positions }: RowsProps) => {
  const { user } = conversations();
  const edit = editOf(history);
  const edited = useComputed(() => edit.value?.seq).value;
  const { pins } = usePins(history.id);
  // The line stays where it was when the conversation was opened.
  const firstUnread = useMemo(() => {
    const read = conversation.counts?.read ?? 0;
    const isUnread = (it: Message) => it.seq > read && it.state !== 'deleted' && it.author?.user !== user;
    const isLoaded = history.thread || history.from.value! <= read + 1;
    return isLoaded ? history.messages.value.find(isUnread)?.seq : undefined;
  }, []);
  const messages = history.messages.value;
  const own = messages.filter((it) => it.author?.user === user);
  const pending = history.pending.value;
  const said = texts.value;
  const isDirect = conversation.kind === 'direct';
  const receiptOf = ({ seq }: Message) => {
    const readers = positions.filter((it) => it >= seq).length;
    return readers ? (isDirect ? said.read : said.readBy(readers)) : '';
  };
  if (!messages.length && !pending.length) return <Empty title={said.noMessages} />;
  return (
    <ul>
      {messages.map((it, at) => {
        const before = messages[at - 1];
        const isNewDay = dayOf(it) !== dayOf(before);
        const isFirst = isNewDay || it.seq === firstUnread || it.author?.user !== before?.author?.user;
        return (
          <Fragment key={it.seq}>
            {isNewDay && <li class="divider">{date(it.created_at)}</li>}
            {it.seq === firstUnread && <li class="divider new">{said.newMessages}</li>}
            <Bubble
              message={it}
              history={history}
              isNamed={isFirst && !isDirect}
              receipt={it === own.at(-1) ? receiptOf(it) : ''}
              conversation={conversation}
              isPinned={pins?.some(({ seq }) => seq === it.seq) ?? false}
              isEdited={it.seq === edited && it.state === 'visible'}
            />
          </Fragment>
        );
      })}
      {pending.map((it) => (
        <PendingBubble key={it.message.client_id} pending={it} history={history} />
      ))}
    </ul>
  );
};
