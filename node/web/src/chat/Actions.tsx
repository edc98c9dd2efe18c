// What one can do with a message: a bar under the pointer, a menu, and forms that take the message's place.
import { useSignal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { hasRole, type History } from 'roost-sdk';
import { go } from '../address';
import { call } from '../api/client';
import { report } from '../moderation/report';
import { copyText } from '../parts/clipboard';
import { EmojiButton } from '../parts/EmojiButton';
import { Icon, type IconName } from '../parts/Icon';
import { isImeKey } from '../parts/ime';
import { Menu } from '../parts/Menu';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { me } from '../state';
import { texts as common } from '../texts';
import { draftOf, editOf } from './drafts';
import { setPinned } from './Pins';
import { isTouched, submitOnEnter } from './parts';
import { canPin, canWrite } from './rules';
import { texts } from './texts';
import type { Conversation, Message } from './types';

const QUICK_EMOJIS = ['👍', '❤️', '😂', '😮', '😢', '🎉'];
const BAR_EMOJIS = QUICK_EMOJIS.slice(0, 3);
const MESSAGE = '/v2/conversations/{conversation}/messages/{seq}';

export const hasReacted = (message: Message, emoji: string) => message.own_reactions?.includes(emoji) ?? false;

export function toggleReaction(conversation: string, message: Message, emoji: string) {
  const path = { conversation, seq: message.seq };
  return hasReacted(message, emoji)
    ? call('delete', `${MESSAGE}/reactions`, { path, query: { emoji } })
    : call('put', `${MESSAGE}/reactions`, { path, body: { emoji } });
}

export type Shown = { history: History; message: Message };
type Props = Shown & {
  conversation: Conversation;
  isPinned: boolean;
  /** Whether a mouse has been over the message. Until then the bar has only the menu, which keeps long lists light. */
  wasHovered: boolean;
  attempt: (work: () => Promise<unknown>) => void;
  onDelete: () => void;
};

export const Actions = (props: Props) => {
  const { history, message, wasHovered, attempt } = props;
  const bar = useRef<HTMLDivElement>(null);
  const isLow = useSignal(false);
  const items = itemsOf(props);
  const reactions = (emojis: readonly string[], close?: () => void) => {
    const react = (emoji: string) => {
      close?.();
      attempt(() => toggleReaction(history.id, message, emoji));
    };
    return (
      <div class="emojis">
        {emojis.map((it) => (
          <button
            key={it}
            type="button"
            class="plain tool"
            aria-pressed={hasReacted(message, it)}
            onClick={() => react(it)}
          >
            {it}
          </button>
        ))}
        <EmojiButton name={texts.value.react} onPick={react} />
      </div>
    );
  };
  return (
    <div ref={bar} class={isLow.value ? 'message-bar is-low' : 'message-bar'}>
      {wasHovered && reactions(BAR_EMOJIS)}
      {items
        .filter((it) => wasHovered && ['reply', 'edit'].includes(it.icon))
        .map(({ icon, text, onChoose }) => (
          <button key={icon} type="button" class="plain tool" aria-label={text} title={text} onClick={onChoose}>
            <Icon name={icon} />
          </button>
        ))}
      <Menu
        name={texts.value.actions}
        look="plain tool"
        items={items}
        head={(close) => reactions(QUICK_EMOJIS, close)}
        onOpen={async () => {
          isLow.value = bar.current!.getBoundingClientRect().top > innerHeight / 2;
        }}
      />
    </div>
  );
};

function itemsOf({ conversation, history, message, isPinned, attempt, onDelete }: Props) {
  const [{ id }, { seq, body, thread }, said] = [history, message, texts.value];
  const [isOwn, isWriter] = [message.author?.user === me.value?.user, canWrite(conversation)];
  const item = (icon: IconName, text: string, onChoose: () => void) => ({
    icon,
    text,
    onChoose,
    isDanger: icon === 'delete',
  });
  const reply = () => {
    const draft = draftOf(history);
    draft.value = { ...draft.value, replyTo: seq };
  };
  const edit = () => {
    editOf(history).value = { seq, body };
  };
  return [
    isWriter && item('reply', said.reply, reply),
    isWriter &&
      !history.thread &&
      item('comment', said.replyInThread, () => go(`/chat/${id}/threads/${thread ?? seq}`)),
    isWriter && isOwn && item('edit', said.editMessage, edit),
    canPin(conversation) &&
      item('pin', isPinned ? said.unpin : said.pin, () => attempt(() => setPinned(id, seq, !isPinned))),
    body !== '' && item('copy', said.copyText, () => attempt(() => copyText(body))),
    item('link', said.copyMessageLink, () => attempt(() => copyText(`${location.origin}/chat/${id}/messages/${seq}`))),
    !isOwn && item('report', common.value.report, () => report({ message: { conversation: id, seq } })),
    (isOwn || hasRole(conversation, 'admin')) && item('delete', said.deleteMessage, onDelete),
  ].filter((it) => it !== false);
}

/** A form within the history. It takes the focus, closes with Escape, and then passes the focus to the composer. */
function useInlineForm(work: () => Promise<unknown>, onClose: () => void) {
  const ref = useRef<HTMLFormElement>(null);
  const { isBusy, error, run } = useWork();
  useLayoutEffect(() => ref.current!.querySelector<HTMLElement>('textarea, button')!.focus(), []);
  const close = () => {
    onClose();
    if (!isTouched.matches) document.querySelector<HTMLElement>('.chat-composer .chat-text')?.focus();
  };
  const onSubmit = (event: Event) => {
    event.preventDefault();
    void run(() => work().then(close));
  };
  const onKeyDown = (event: KeyboardEvent) => event.key === 'Escape' && !isImeKey(event) && close();
  const buttons = (look: string, action: string) => (
    <>
      <Problem error={error.value} />
      <div class="row">
        <button type="button" class="button" onClick={close}>
          {common.value.cancel}
        </button>
        <button type="submit" class={`button ${look}`} disabled={isBusy}>
          {action}
        </button>
      </div>
    </>
  );
  return { form: { ref, class: 'message-form', onSubmit, onKeyDown }, buttons };
}

export const EditForm = ({ history, message: { seq } }: Shown) => {
  const edit = editOf(history);
  const save = () => {
    const request = { path: { conversation: history.id, seq }, body: { body: edit.value!.body.trim() } };
    return call('patch', MESSAGE, request);
  };
  const { form, buttons } = useInlineForm(save, () => {
    if (edit.value?.seq === seq) edit.value = null;
  });
  return (
    <form {...form}>
      <textarea
        class="chat-text"
        dir="auto"
        aria-label={texts.value.editMessage}
        value={edit.value?.body}
        onKeyDown={submitOnEnter}
        onInput={(event) => {
          edit.value = { seq, body: event.currentTarget.value };
        }}
      />
      {buttons('primary', common.value.save)}
    </form>
  );
};

export const DeleteForm = ({ history, message: { seq }, onClose }: Shown & { onClose: () => void }) => {
  const path = { conversation: history.id, seq };
  const { form, buttons } = useInlineForm(() => call('delete', MESSAGE, { path }), onClose);
  return (
    <form {...form}>
      <small role="alert">{texts.value.deleteMessageSure}</small>
      {buttons('danger', common.value.delete)}
    </form>
  );
};
