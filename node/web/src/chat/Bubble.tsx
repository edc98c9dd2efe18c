import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { type History, type PendingMessage, Refusal } from 'roost-sdk';
import { connection } from '../api/client';
import { Face } from '../parts/Face';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useAttempts } from '../parts/work';
import { LinkCard } from '../previews/LinkCard';
import { me } from '../state';
import { texts as common, short, timeOfDay } from '../texts';
import { Actions, DeleteForm, EditForm, hasReacted, type Shown, toggleReaction } from './Actions';
import { Attachments } from './Attachments';
import { Formatted } from './Formatted';
import { marksOutsideCode } from './format';
import { conversations } from './conversations';
import { excerptOf, nameOf } from './parts';
import { texts } from './texts';
import type { Conversation } from './types';

type Props = Shown & {
  /** Whether the name of another author stands above it. Screen readers always get it. */
  isNamed: boolean;
  receipt: string;
  conversation: Conversation;
  isPinned: boolean;
  isEdited: boolean;
};

/** A message in the history. */
export const Bubble = ({ message, history, isNamed, receipt, conversation, isPinned, isEdited }: Props) => {
  const [wasHovered, isDeleting] = [useSignal(false), useSignal(false)];
  const { error, attempt } = useAttempts();
  const toggleDeleting = () => {
    isDeleting.value = !isDeleting.value;
  };
  const { seq, author, state, mentions, created_at, edited_at } = message;
  const user = me.value?.user;
  const isOwn = author?.user === user;
  const isSought = seq === history.sought;
  const isMention = mentions.some((it) => it.user === user);
  return (
    <li
      class={`chat-message ${isOwn ? 'is-own' : ''} ${isSought ? 'is-sought' : ''}`}
      data-seq={seq}
      aria-current={isSought || undefined}
      onPointerEnter={(event) => {
        wasHovered.value ||= event.pointerType === 'mouse';
      }}
    >
      {author &&
        (isNamed && !isOwn ? (
          <p class="author">
            <a href={`/u/${author.handle}`}>
              <Face {...author} />
              <bdi>{nameOf(author)}</bdi>
            </a>
          </p>
        ) : (
          <p class="unseen">{isOwn ? texts.value.you : nameOf(author)}</p>
        ))}
      {isEdited && <EditForm message={message} history={history} />}
      <div class="beside" hidden={isEdited}>
        <div class={`bubble is-${state} ${isMention ? 'is-mention' : ''}`}>
          <Content message={message} history={history} />
          <small>
            {isPinned && `${texts.value.pinned} · `}
            {edited_at && `${common.value.edited} · `}
            <time dateTime={created_at}>{timeOfDay(created_at)}</time>
          </small>
        </div>
        {state !== 'deleted' && (
          <Actions
            {...{ conversation, history, message, isPinned, attempt }}
            wasHovered={wasHovered.value}
            onDelete={toggleDeleting}
          />
        )}
      </div>
      {isDeleting.value && state !== 'deleted' && (
        <DeleteForm message={message} history={history} onClose={toggleDeleting} />
      )}
      <Problem error={error.value} />
      <Responses message={message} history={history} />
      {receipt && <small class="receipt">{receipt}</small>}
    </li>
  );
};

/** An own message that the server has not taken yet. */
export const PendingBubble = ({ pending, history }: { pending: PendingMessage; history: History }) => {
  const said = common.value;
  const waiting = connection.value === 'offline' ? said.postWaiting : said.postSending;
  const { outbox } = conversations();
  const problem = outbox.problemOf(pending);
  // A missing network is no fault of this message.
  const shown = pending.error || problem instanceof Refusal ? problem : null;
  return (
    <li class="chat-message is-own is-pending">
      <div class="beside">
        <div class="bubble">
          <Content message={pending.message} history={history} />
          <small>{pending.error ? texts.value.notSent : waiting}</small>
        </div>
      </div>
      <Problem error={shown} />
      {Boolean(shown) && (
        <div class="row">
          <button type="button" class="button" onClick={() => outbox.discard(pending)}>
            {said.discard}
          </button>
          {Boolean(pending.error) && (
            <button type="button" class="button" onClick={() => outbox.retry(pending)}>
              {said.tryAgain}
            </button>
          )}
        </div>
      )}
    </li>
  );
};

const Content = ({ message: { state, body, files, author, reply_to, client_id, created_at }, history }: Shown) =>
  state === 'visible' ? (
    <>
      {reply_to && <Quote seq={reply_to} history={history} />}
      {files.length > 0 && <Attachments owner={author!.user} files={files} />}
      <Formatted text={body} />
      {files.length === 0 && <LinkCard marks={marksOutsideCode(body)} context={`${client_id} ${created_at}`} />}
    </>
  ) : (
    <p>{texts.value.states[state]}</p>
  );

/** The message that another one replies to. */
export const Quote = ({ seq, history }: { seq: number; history: History }) => {
  const quoted = history.known.value.get(seq);
  useEffect(() => {
    if (!quoted) history.readQuoted(seq);
  }, [seq, quoted]);
  return (
    <blockquote>
      {quoted?.author && (
        <>
          <b>
            <bdi>{nameOf(quoted.author)}</bdi>
          </b>{' '}
        </>
      )}
      <bdi>{quoted ? excerptOf(quoted) : common.value.loading}</bdi>
    </blockquote>
  );
};

/** The reactions to a message, and the way to its thread. */
const Responses = ({ message, history }: Shown) => {
  const { seq, reactions, thread, replies } = message;
  const { error, attempt } = useAttempts();
  const hasLink = !history.thread && Boolean(thread || replies);
  if (!reactions.length && !hasLink) return null;
  return (
    <div class="responses">
      {reactions.map(({ emoji, count }) => (
        <button
          key={emoji}
          type="button"
          class="plain"
          aria-pressed={hasReacted(message, emoji)}
          onClick={() => attempt(() => toggleReaction(history.id, message, emoji))}
        >
          <span>
            <bdi>{emoji}</bdi> {short(count)}
          </span>
        </button>
      ))}
      {hasLink && (
        <a class="plain" href={`/chat/${history.id}/threads/${thread ?? seq}`}>
          <Icon name="comment" />
          {thread ? texts.value.inThread : texts.value.replies(replies)}
        </a>
      )}
      <Problem error={error.value} />
    </div>
  );
};
