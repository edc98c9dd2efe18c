import { Refusal } from 'roost-sdk';
import { connection } from '../api/client';
import { type Draft, discard, drafts } from '../api/outbox';
import { Face } from '../parts/Face';
import { Icon } from '../parts/Icon';
import { Pictures } from '../pictures/Pictures';
import { Upload } from '../pictures/upload';
import { me } from '../state';
import { explain, texts } from '../texts';
import { Body } from './Body';
import { isBlank, postDraft } from './drafts';
import { PICTURES_MAX } from './PictureFields';
import { WriteForm } from './WriteForm';

/** Where one writes, and what is still on its way. */
export const Composer = () => {
  const writing = postDraft();
  const edit = async (draft: Draft) => {
    const { body, warning, visibility, quote, poll } = draft;
    const again = draft.pictures.map((it) => Upload.again(draft.user, it));
    // What one is writing already stays, and its text and pictures come first.
    const both = [writing.value.body, body].filter(Boolean).join('\n\n');
    const pictures = [...writing.value.pictures, ...again].slice(0, PICTURES_MAX);
    writing.value = isBlank(writing.value)
      ? { body, warning, visibility, quote, poll, pictures }
      : { ...writing.value, body: both, pictures };
    await discard(draft);
    document.querySelector<HTMLElement>('.composer textarea')?.focus();
  };
  return (
    <>
      <WriteForm writing={writing} isOpen={false} />
      {drafts.value
        .filter((it) => it.user === me.value?.user)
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
