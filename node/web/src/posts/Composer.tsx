import { Refusal } from 'roost-sdk';
import { go } from '../address';
import { connection } from '../api/client';
import { type Draft, discard, drafts } from '../api/outbox';
import { Face } from '../parts/Face';
import { Icon } from '../parts/Icon';
import { Pictures } from '../pictures/Pictures';
import { Upload } from '../pictures/upload';
import { me } from '../state';
import { explain, texts } from '../texts';
import { addressOf } from './address';
import { Body } from './Body';
import { commentDraft, isBlank, postDraft } from './drafts';
import { PICTURES_MAX } from './PictureFields';
import { WriteForm } from './WriteForm';

/** Where one writes, and what is still on its way. */
export const Composer = () => (
  <>
    <WriteForm writing={postDraft()} isOpen={false} />
    <Unsent />
  </>
);

/** What is on its way or was refused: all of it, or the comments on one post. */
export const Unsent = ({ on }: { on?: string }) => {
  const edit = async (draft: Draft) => {
    const writing = draft.answers ? commentDraft(draft.answers) : postDraft();
    const { body, warning, visibility, quote, poll } = draft;
    const again = draft.pictures.map((it) => Upload.again(draft.user, it));
    // What one is writing already stays, and its text and pictures come first.
    const both = [writing.value.body, body].filter(Boolean).join('\n\n');
    const pictures = [...writing.value.pictures, ...again].slice(0, PICTURES_MAX);
    writing.value = isBlank(writing.value)
      ? { body, warning, visibility, quote, poll, pictures }
      : { ...writing.value, body: both, pictures };
    await discard(draft);
    if (draft.answers && location.pathname !== addressOf(draft.answers)) go(addressOf(draft.answers));
    else document.querySelector<HTMLElement>('.composer textarea')?.focus();
  };
  return (
    <>
      {drafts.value
        .filter((it) => it.user === me.value?.user && (!on || it.answers?.post === on))
        .map((it) => (
          <DraftCard key={it.id} draft={it} onEdit={() => edit(it)} />
        ))}
    </>
  );
};

/** A post that the server does not have yet, or does not want. */
const DraftCard = ({ draft, onEdit }: { draft: Draft; onEdit: () => void }) => {
  const { postRefused, postSending, postWaiting, editAgain, discard: drop } = texts.value;
  const waiting = connection.value === 'live' ? postSending : postWaiting;
  return (
    <article class="post draft">
      <Face {...me.value!} />
      <div class="said">
        <p class="how" role="status">
          <Icon name={draft.problem ? 'warning' : 'waiting'} />
          {draft.problem ? postRefused : waiting}
        </p>
        {draft.answers && <a href={addressOf(draft.answers)}>{texts.value.postBy(draft.answers.handle)}</a>}
        <Body text={draft.body} />
        {draft.pictures.length > 0 && <Pictures owner={draft.user} pictures={draft.pictures} />}
        {draft.problem && (
          <>
            <p class="wrong">{explain(new Refusal(0, draft.problem.code, draft.problem.detail, 'none'))}</p>
            <div class="row">
              <button type="button" class="button" onClick={() => discard(draft)}>
                {drop}
              </button>
              <button type="button" class="button" onClick={onEdit}>
                {editAgain}
              </button>
            </div>
          </>
        )}
      </div>
    </article>
  );
};
