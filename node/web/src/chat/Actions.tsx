import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { hasRole, type History } from 'roost-sdk';
import { go } from '../address';
import { call } from '../api/client';
import { orPut } from '../api/released';
import { report } from '../moderation/report';
import { Dialog } from '../parts/Dialog';
import { Icon, type IconName } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { me } from '../state';
import { texts as common } from '../texts';
import { draftOf } from './drafts';
import { setPinned, usePins } from './Pins';
import { excerptOf, submitOnEnter } from './parts';
import { canPin, canWrite } from './rules';
import { texts } from './texts';
import type { Conversation, Message } from './types';

const EMOJIS = ['👍', '❤️', '😂', '😮', '😢', '🎉'];
const MESSAGE = '/v2/conversations/{conversation}/messages/{seq}';

export const hasReacted = (message: Message, emoji: string) => message.own_reactions?.includes(emoji) ?? false;

export function toggleReaction(conversation: string, message: Message, emoji: string) {
  const path = { conversation, seq: message.seq };
  return hasReacted(message, emoji)
    ? call('delete', `${MESSAGE}/reactions`, { path, query: { emoji } })
    : call('put', `${MESSAGE}/reactions`, { path, body: { emoji } });
}

type Props = { conversation: Conversation; history: History; message: Message; onClose: () => void };

/** What one can do with a message: react, reply, pin, edit, delete. */
export const Actions = ({ conversation, history, message, onClose }: Props) => {
  const step = useSignal<'actions' | 'editMessage' | 'deleteMessage'>('actions');
  const form = useRef<HTMLFormElement>(null);
  const { isBusy, error, run } = useWork();
  const said = texts.value;
  const path = { conversation: history.id, seq: message.seq };
  const [isOwn, isWriter] = [message.author?.user === me.value?.user, canWrite(conversation)];
  const finish = (work: () => Promise<unknown>) => run(() => work().then(onClose));
  const show = (next: typeof step.value) => () => {
    step.value = next;
  };
  const reply = () => {
    const draft = draftOf(history);
    draft.value = { ...draft.value, replyTo: message.seq };
    onClose();
  };
  const submit = (event: Event) => {
    event.preventDefault();
    const body = { body: form.current!.querySelector('textarea')?.value.trim() ?? '' };
    void finish(() =>
      step.value === 'editMessage'
        ? call('patch', MESSAGE, { path, body }).catch(orPut(MESSAGE, { path, body }))
        : call('delete', MESSAGE, { path }),
    );
  };
  // The button that led to this step is gone.
  useEffect(() => form.current?.querySelector<HTMLElement>('textarea, button')?.focus(), [step.value]);
  return (
    <Dialog title={said[step.value]} onClose={onClose}>
      <form ref={form} class="message-actions" onSubmit={submit}>
        {step.value === 'actions' && (
          <div>
            <blockquote dir="auto">{excerptOf(message)}</blockquote>
            <div class="emojis" role="group" aria-label={said.react}>
              {EMOJIS.map((it) => (
                <button
                  key={it}
                  type="button"
                  class="plain tool"
                  aria-pressed={hasReacted(message, it)}
                  onClick={() => finish(() => toggleReaction(history.id, message, it))}
                >
                  {it}
                </button>
              ))}
            </div>
            {isWriter && line('reply', said.reply, reply)}
            {isWriter &&
              !history.thread &&
              line('comment', said.replyInThread, () =>
                go(`/chat/${history.id}/threads/${message.thread ?? message.seq}`),
              )}
            {canPin(conversation) && <PinLine id={history.id} seq={message.seq} finish={finish} />}
            {isWriter && isOwn && line('edit', said.editMessage, show('editMessage'))}
            {(isOwn || hasRole(conversation, 'admin')) && line('delete', said.deleteMessage, show('deleteMessage'))}
            {!isOwn && line('report', common.value.report, () => finish(async () => report({ message: path })))}
          </div>
        )}
        {step.value === 'editMessage' && (
          <textarea
            class="chat-text"
            dir="auto"
            aria-label={common.value.textOf}
            defaultValue={message.body}
            onKeyDown={submitOnEnter}
          />
        )}
        {step.value === 'deleteMessage' && <p>{said.deleteMessageSure}</p>}
        <Problem error={error.value} />
        <div class="row">
          <button type="button" class="button" onClick={onClose}>
            {common.value.cancel}
          </button>
          {step.value === 'editMessage' && (
            <button type="submit" class="button primary" disabled={isBusy}>
              {common.value.save}
            </button>
          )}
          {step.value === 'deleteMessage' && (
            <button type="submit" class="button danger" disabled={isBusy}>
              {common.value.delete}
            </button>
          )}
        </div>
      </form>
    </Dialog>
  );
};

type PinProps = { id: string; seq: number; finish: (work: () => Promise<unknown>) => void };

const PinLine = ({ id, seq, finish }: PinProps) => {
  const isPinned = usePins(id).pins?.some((it) => it.seq === seq) ?? false;
  return line('pin', isPinned ? texts.value.unpin : texts.value.pin, () => finish(() => setPinned(id, seq, !isPinned)));
};

const line = (icon: IconName, text: string, onClick: () => void) => (
  <button type="button" class="line" onClick={onClick}>
    <Icon name={icon} />
    {text}
  </button>
);
