import { type Signal, useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { connection } from '../api/client';
import { BLANK, publish, type Written } from '../api/outbox';
import type { Visibility } from '../api/posts';
import { EmojiButton } from '../parts/EmojiButton';
import { Face } from '../parts/Face';
import { Icon, type IconName } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { isOwnLocked } from '../people';
import { ChooseButton } from '../pictures/ChooseButton';
import { me } from '../state';
import { texts } from '../texts';
import { useCompletion } from './Completion';
import { isBlank, postDraft } from './drafts';
import { isWhole, NEW_POLL, PollFields } from './PollFields';
import { PICTURES_MAX, PictureFields, usePictures } from './PictureFields';
import { QuotedText } from './Quoted';
import { Readers } from './Readers';

const CHARACTERS_MAX = 4_096;
const WARNING_MAX = 200;
const WARN_BELOW = 200;
// As the server counts: an emoji is one, or a few, and never a surrogate pair.
const charactersOf = (text: string) => [...text].length;

type Props = {
  writing: Signal<Written>;
  /** Whether one has come here to write. */
  isOpen: boolean;
  onSent?: () => void;
  /** Makes it the form for a comment. */
  comment?: CommentOptions;
};

export type CommentOptions = {
  /** The answered post. */
  of: Post;
  /** What the form has when nothing is written. */
  blank: Written;
  /** The users of the thread, whom `@` suggests first. */
  people: () => readonly string[];
};

/** Where one writes a post or a comment, with all that one can have. */
export const WriteForm = ({ writing, isOpen, onSent, comment }: Props) => {
  const blank = comment?.blank ?? BLANK;
  const field = useRef<HTMLTextAreaElement>(null);
  const { isBusy, error, run } = useWork();
  const written = writing.value;
  const { body, warning, quote, poll, pictures } = written;
  const widest = isOwnLocked() ? 'followers' : 'public';
  const visibility: Visibility = written.visibility === 'public' ? widest : written.visibility;
  // One line until one begins to write. It does not close again: what is below would move under one's finger.
  const isBegun = useSignal(isOpen || !isBlank(written));
  const left = CHARACTERS_MAX - charactersOf(body);
  const ready = pictures.map((it) => it.ready).filter((it) => it !== null);
  const isComplete = body.trim() !== '' || (pictures.length > 0 && !poll);
  const isReady =
    isComplete && left >= 0 && (!poll || isWhole(poll)) && ready.length === pictures.length && !isBusy.value;
  const said = texts.value;
  const change = (changes: Partial<Written>) => {
    writing.value = { ...writing.value, ...changes };
  };
  useEffect(() => {
    if (isOpen) field.current?.focus();
  }, []);
  const { isOver, hasMore, add, handlers } = usePictures(writing);
  const completion = useCompletion(field, (text) => change({ body: text }), comment?.people);
  const hint = hasMore ? said.picturesFull(PICTURES_MAX) : hintFor(written, comment);
  const insert = (emoji: string) => {
    const area = field.current!;
    area.setRangeText(emoji, area.selectionStart, area.selectionEnd, 'end');
    change({ body: area.value });
    area.focus();
  };

  const send = () =>
    run(async () => {
      const finished = { ...written, body: body.trim(), warning: warning?.trim() || null, visibility, pictures: ready };
      await publish(finished, comment?.of);
      // The next post is for the same readers.
      writing.value = writing === postDraft() ? { ...blank, visibility: written.visibility } : blank;
      for (const it of pictures) it.close();
      field.current?.focus();
      onSent?.();
    });
  return (
    <form
      class={isOver ? 'composer over' : 'composer'}
      {...handlers}
      onSubmit={(event) => {
        event.preventDefault();
        if (isReady) void send();
      }}
    >
      <Face {...me.value!} />
      <div class="writing">
        {warning !== null && (
          <input
            name="warning"
            dir="auto"
            maxLength={WARNING_MAX}
            value={warning}
            aria-label={said.warningName}
            placeholder={said.warningName}
            onInput={(event) => change({ warning: event.currentTarget.value })}
          />
        )}
        <textarea
          ref={field}
          name={comment ? 'comment' : 'body'}
          dir="auto"
          rows={1}
          value={body}
          aria-label={comment ? said.commentOn(comment.of.handle) : said.newPost}
          placeholder={poll ? said.askSomething : comment ? said.writeComment : said.whatIsNew}
          onInput={(event) => {
            change({ body: event.currentTarget.value });
            completion.onInput();
          }}
          {...completion.attributes}
          onKeyDown={(event) => {
            if (event.key === 'Enter' && (event.ctrlKey || event.metaKey) && isReady) void send();
            else completion.onKeyDown(event);
          }}
          onFocus={() => {
            isBegun.value = true;
          }}
        />
        {body !== '' && completion.list}
        {pictures.length > 0 && <PictureFields pictures={pictures} onChange={(it) => change({ pictures: it })} />}
        {poll && <PollFields poll={poll} onChange={(it) => change({ poll: it })} />}
        {quote && (
          <div class="quoted">
            <QuotedText post={quote} />
            <button type="button" class="plain" aria-label={said.removeQuote} onClick={() => change({ quote: null })}>
              <Icon name="close" />
            </button>
          </div>
        )}
      </div>
      <p class={left < 0 ? 'wrong' : 'hint'} role="status">
        {left < WARN_BELOW ? said.charactersLeft(left) : hint}
      </p>
      <div class="row" hidden={!isBegun.value && isBlank(written)}>
        <ChooseButton
          wanted="pictures and videos"
          name={said.addPictures}
          look="plain tool"
          isOff={pictures.length >= PICTURES_MAX}
          hasMany
          onChoose={add}
        >
          <Icon name="picture" />
        </ChooseButton>
        <EmojiButton onPick={insert} />
        <Toggle
          icon="hidden"
          name={said.warningName}
          isOn={warning !== null}
          onClick={() => change({ warning: warning === null ? '' : null })}
        />
        {!comment && (
          <Toggle
            icon="poll"
            name={said.poll}
            isOn={poll !== null}
            onClick={() => change({ poll: poll ? null : NEW_POLL })}
          />
        )}
        <Readers value={visibility} widest={widest} onChoose={(it) => change({ visibility: it })} />
        <button type="submit" class="button primary" disabled={!isReady}>
          {comment ? said.comment : said.publish}
        </button>
      </div>
      <Problem error={error.value} />
    </form>
  );
};

/** What one should know before one sends it. */
function hintFor({ visibility, body, pictures }: Written, comment: CommentOptions | undefined) {
  const { sentLater, mentionSomebody, describePictures } = texts.value;
  // A comment always reaches the answered author.
  if (!comment && visibility === 'mentioned' && body && !body.includes('@')) return mentionSomebody;
  if (connection.value === 'offline' && body) return sentLater;
  return pictures.some((it) => it.ready && !it.ready.description) ? describePictures : '';
}

type ToggleProps = { icon: IconName; name: string; isOn: boolean; onClick: () => void };

const Toggle = ({ icon, name, isOn, onClick }: ToggleProps) => (
  <button type="button" class="plain tool" aria-pressed={isOn} aria-label={name} title={name} onClick={onClick}>
    <Icon name={icon} />
  </button>
);
