import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import type { History } from 'roost-sdk';
import { EmojiButton } from '../parts/EmojiButton';
import { Icon } from '../parts/Icon';
import { isImeKey } from '../parts/ime';
import { Name } from '../parts/Name';
import { isVideo } from '../pictures/address';
import { ChooseButton } from '../pictures/ChooseButton';
import type { Upload } from '../pictures/upload';
import { PICTURES_MAX, PictureFields, usePictures } from '../posts/PictureFields';
import { me } from '../state';
import { texts as common } from '../texts';
import { useTyping } from './activity';
import { Quote } from './Bubble';
import { BLANK, draftOf, editOf } from './drafts';
import { isTouched, submitOnEnter } from './parts';
import { begunMention } from './rules';
import { texts } from './texts';
import type { Attachment, Conversation, User } from './types';

const CHARACTERS_MAX = 4_096;
const SUGGESTED_MAX = 5;

type Props = { conversation: Conversation; history: History; members: readonly User[]; onSent: () => void };

/** Where one writes a message. */
export const Composer = ({ conversation, history, members, onSent }: Props) => {
  const field = useRef<HTMLTextAreaElement>(null);
  const draft = draftOf(history);
  const { body, pictures, replyTo } = draft.value;
  const begun = useSignal<string | null>(null);
  const { isOver, hasMore, add, handlers } = usePictures(draft, 'files');
  const noteTyping = useTyping(conversation);
  const said = texts.value;
  const left = CHARACTERS_MAX - [...body].length;
  const ready = pictures.flatMap((it) => attachmentOf(it) ?? []);
  const isReady = (body.trim() !== '' || ready.length > 0) && left >= 0 && ready.length === pictures.length;
  const change = (part: Partial<typeof BLANK>) => {
    draft.value = { ...draft.value, ...part };
  };
  useEffect(() => {
    // On a touch screen the keyboard would cover what one has come to read.
    if (replyTo || !isTouched.matches) field.current?.focus();
  }, [replyTo]);

  const findMention = () => {
    const { value, selectionStart } = field.current!;
    begun.value = begunMention(value.slice(0, selectionStart));
  };
  const insert = (text: string, replaced = 0) => {
    const area = field.current!;
    area.setRangeText(text, area.selectionStart - replaced, area.selectionEnd, 'end');
    area.focus();
    begun.value = null;
    change({ body: area.value });
  };
  const mention = (handle: string) => insert(`${handle} `, begun.value!.length);
  const onKey = (event: KeyboardEvent) => {
    if (event.key === 'Escape' && !isImeKey(event)) change({ replyTo: null });
    if (event.key !== 'ArrowUp' || body) return submitOnEnter(event);
    event.preventDefault();
    const last = history.messages.value.findLast((it) => it.state === 'visible' && it.author?.user === me.value?.user);
    if (last) editOf(history).value = { seq: last.seq, body: last.body };
  };
  const submit = (event: Event) => {
    event.preventDefault();
    if (!isReady) return;
    history.send({ body: body.trim(), files: ready, reply_to: replyTo });
    for (const it of pictures) it.close();
    draft.value = BLANK;
    begun.value = null;
    field.current!.focus();
    onSent();
  };
  return (
    <form class={isOver ? 'chat-composer over' : 'chat-composer'} {...handlers} onSubmit={submit}>
      {replyTo && (
        <div class="replying">
          <Quote seq={replyTo} history={history} />
          <button
            type="button"
            class="plain tool"
            aria-label={said.cancelReply}
            onClick={() => change({ replyTo: null })}
          >
            <Icon name="close" />
          </button>
        </div>
      )}
      <div class="row">
        <ChooseButton
          wanted="files"
          name={said.attach}
          look="plain tool"
          isOff={pictures.length >= PICTURES_MAX}
          hasMany
          onChoose={add}
        >
          <Icon name="add" />
        </ChooseButton>
        <textarea
          ref={field}
          class="chat-text"
          name="message"
          dir="auto"
          rows={1}
          value={body}
          aria-label={said.write}
          placeholder={said.write}
          onKeyDown={onKey}
          onKeyUp={findMention}
          onClick={findMention}
          onInput={({ currentTarget: { value } }) => {
            change({ body: value });
            findMention();
            if (value) noteTyping();
          }}
        />
        {begun.value !== null && (
          <Suggestions begun={begun.value} history={history} members={members} onPick={mention} />
        )}
        <EmojiButton onPick={insert} />
        <button type="submit" class="button primary round" disabled={!isReady} aria-label={said.send}>
          <Icon name="send" />
        </button>
      </div>
      {pictures.length > 0 && <PictureFields pictures={pictures} onChange={(it) => change({ pictures: it })} />}
      <p class="wrong" role="status">
        {left < 0 ? common.value.charactersLeft(left) : hasMore && common.value.problems['message_file_count']}
      </p>
    </form>
  );
};

/** An upload as a message has it, until the server's copy of the message comes. Nothing until it is ready. */
function attachmentOf({ stage: { value: stage }, ready: uploaded }: Upload): Attachment | null {
  if (stage.is === 'stored') return { file: stage.file, name: stage.name, bytes: stage.bytes, is_video: false };
  if (!uploaded) return null;
  const { file, description = null } = uploaded;
  const is_video = isVideo(uploaded);
  return {
    file,
    description,
    is_video,
    picture: is_video ? null : { ...uploaded, is_opaque: true },
    name: '',
    bytes: 0,
  };
}

type SuggestionsProps = Pick<Props, 'history' | 'members'> & { begun: string; onPick: (handle: string) => void };

/** Whom one may mean, recent authors first. Tab leads here from the text. */
const Suggestions = ({ begun, history, members, onPick }: SuggestionsProps) => {
  const authors = history.messages.value.flatMap((it) => (it.state === 'visible' && it.author) || []).reverse();
  const users = [...new Map([...authors, ...members].map((it) => [it.user, it])).values()];
  const fitting = users.filter((it) => it.handle.startsWith(begun) && it.user !== me.value?.user);
  if (!fitting.length) return null;
  return (
    <div class="suggestions" role="group" aria-label={texts.value.mention}>
      {fitting.slice(0, SUGGESTED_MAX).map((it) => (
        <button key={it.user} type="button" class="line" onClick={() => onPick(it.handle)}>
          <Name {...it} />
        </button>
      ))}
    </div>
  );
};
