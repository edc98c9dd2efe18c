import { useSignal } from '@preact/signals';
import { useEffect, useId } from 'preact/hooks';
import { call } from '../api/client';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { ChooseButton } from '../pictures/ChooseButton';
import { Progress } from '../pictures/Progress';
import { Upload } from '../pictures/upload';
import { texts as common } from '../texts';
import { conversations } from './conversations';
import { Emblem, NAME_CHARACTERS_MAX } from './parts';
import { byCategory } from './rules';
import { texts } from './texts';
import type { Conversation } from './types';

const CHARACTERS_MAX = { name: NAME_CHARACTERS_MAX, topic: 500, category: NAME_CHARACTERS_MAX };

type Field = keyof typeof CHARACTERS_MAX;
type Change = { name?: string; is_read_only?: boolean } & { [It in 'topic' | 'category' | 'picture']?: string | null };

export function editConversation(conversation: string, body: Change) {
  const sent = call('patch', '/v2/conversations/{conversation}', { path: { conversation }, body });
  return conversations().change(conversation, sent);
}

/** Where an admin changes name, topic and category. Only what was typed in is sent: others may be editing too. */
export const AboutForm = ({ of }: { of: Conversation }) => {
  const typed = useSignal<Partial<Record<Field, string>>>({});
  const { isBusy, error, run } = useWork();
  const list = useId();
  const changes = Object.entries(typed.value)
    .map(([name, text]) => [name as Field, text.trim() || null] as const)
    .filter(([name, text]) => text !== (of[name] ?? null));
  const submit = (event: Event) => {
    event.preventDefault();
    void run(async () => {
      await editConversation(of.conversation, Object.fromEntries(changes));
      typed.value = {};
    });
  };
  const field = (name: Field, more = {}) => (
    <label class="field">
      {texts.value[name]}
      <input
        {...more}
        name={name}
        dir="auto"
        autocomplete="off"
        maxLength={CHARACTERS_MAX[name]}
        value={typed.value[name] ?? of[name] ?? ''}
        onInput={(event) => {
          typed.value = { ...typed.value, [name]: event.currentTarget.value };
        }}
      />
    </label>
  );
  return (
    <form class="chat-about" onSubmit={submit}>
      {field('name', { required: true, pattern: '.*\\S.*' })}
      {field('topic')}
      <div class="chat-name">
        {field('category', { list, placeholder: texts.value.categoryMore })}
        <button type="submit" class="button primary" disabled={isBusy.value || !changes.length}>
          {common.value.save}
        </button>
      </div>
      <datalist id={list}>
        {byCategory(conversations().listed.value).map(([name]) => (
          <option key={name} value={name} />
        ))}
      </datalist>
      <Problem error={error.value} />
    </form>
  );
};

/** The picture of a group or a channel. A new one is saved as soon as it is uploaded. */
export const PictureField = ({ of }: { of: Conversation }) => {
  const upload = useSignal<Upload | null>(null);
  const { error, run } = useWork();
  const { choosePicture, removePicture } = texts.value;
  const save = (picture: string | null) => run(() => editConversation(of.conversation, { picture }));
  const ready = upload.value?.ready?.file;
  useEffect(() => {
    if (!ready) return;
    upload.value?.close();
    upload.value = null;
    void save(ready);
  }, [ready]);
  const choose = ([file]: readonly File[]) => {
    upload.value?.remove();
    upload.value = file ? Upload.of(file, 'pictures') : null;
  };
  return (
    <>
      <div class="chat-picture">
        <Emblem of={of} />
        <ChooseButton wanted="pictures" name={choosePicture} look="button" onChoose={choose}>
          {choosePicture}
        </ChooseButton>
        {of.picture && (
          <button type="button" class="button" onClick={() => save(null)}>
            {removePicture}
          </button>
        )}
      </div>
      {upload.value && <Progress upload={upload.value} />}
      <Problem error={error.value} />
    </>
  );
};
