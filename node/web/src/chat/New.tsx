import { useSignal } from '@preact/signals';
import { go } from '../address';
import { call } from '../api/client';
import { Choice } from '../parts/Choice';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { openDirect } from './conversations';
import { Picker } from './Picker';
import { Head, NameForm } from './parts';
import { texts } from './texts';
import type { Conversation } from './types';

/** Starts a direct conversation, a group or a channel. */
export const New = () => {
  const kind = useSignal<Conversation['kind']>('direct');
  const invited = useSignal<string[]>([]);
  const { isBusy, error, run } = useWork();
  const said = texts.value;
  const toggle = (user: string) => {
    invited.value = invited.value.includes(user) ? invited.value.filter((it) => it !== user) : [...invited.value, user];
  };
  const create = (name: string) =>
    run(async () => {
      const body = { kind: kind.value, name, invited: invited.value, is_read_only: false };
      go(`/chat/${(await call('post', '/v2/conversations', { body })).conversation}`);
    });
  return (
    <>
      <Head title={said.newConversation} back="/chat" />
      <Problem error={error.value} />
      <div class="chat-sheet">
        <div class="chat-fields">
          <Choice
            title={said.kind}
            name="kind"
            value={kind.value}
            options={said.kinds}
            onChoose={(it) => {
              kind.value = it;
            }}
          />
          <p class="hint">{said.kindsMore[kind.value]}</p>
          {kind.value !== 'direct' && <NameForm action={said.create} isBusy={isBusy.value} onSubmit={create} />}
        </div>
        {kind.value === 'direct' ? (
          <Picker action={said.writeTo} onPick={(user) => run(() => openDirect(user))} />
        ) : (
          <Picker action={said.invite} picked={invited.value} onPick={toggle} />
        )}
      </div>
    </>
  );
};
