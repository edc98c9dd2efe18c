import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { hasRole } from 'roost-sdk';
import { call } from '../api/client';
import { report } from '../moderation/report';
import { CopyButton } from '../parts/CopyButton';
import { Dialog } from '../parts/Dialog';
import { PersonRow } from '../parts/Person';
import { Problem } from '../parts/Problem';
import { Sure } from '../parts/Sure';
import { useLoaded } from '../parts/useLoaded';
import { useAttempts } from '../parts/work';
import { texts as common } from '../texts';
import { AboutForm, editConversation, PictureField } from './About';
import { conversations, leave } from './conversations';
import { Members } from './Members';
import { Emblem, Head, titleOf } from './parts';
import { Picker } from './Picker';
import { texts } from './texts';
import type { Conversation } from './types';

/** The settings and the members of a conversation. */
export const Details = ({ conversation }: { conversation: Conversation }) => {
  const { conversation: id, kind, peer, topic, is_muted, is_read_only } = conversation;
  const dialog = useSignal<'invite' | 'leave' | null>(null);
  const said = texts.value;
  const [path, title, isAdmin] = [{ conversation: id }, titleOf(conversation), hasRole(conversation, 'admin')];
  const show = (wanted: typeof dialog.value) => () => {
    dialog.value = wanted;
  };
  const mute = (isOn: boolean) =>
    conversations().change(
      id,
      call('put', '/v2/conversations/{conversation}/mute', { path, body: { is_muted: isOn } }),
    );
  return (
    <>
      <Head title={title} back={`/chat/${id}`} emblem={<Emblem of={conversation} />} note={said.details} />
      <div class="chat-sheet">
        {peer && <PersonRow person={peer} />}
        <div class="chat-fields">
          {isAdmin && <PictureField of={conversation} />}
          {isAdmin ? <AboutForm of={conversation} /> : topic && <p dir="auto">{topic}</p>}
          <Switch name={said.mute} hint={said.muteMore} isOn={is_muted} onChange={mute} />
          {isAdmin && (
            <Switch
              name={said.readOnly}
              hint={said.readOnlyMore}
              isOn={is_read_only}
              onChange={(it) => editConversation(id, { is_read_only: it })}
            />
          )}
          {kind === 'channel' && isAdmin && <Listing id={id} />}
          {kind === 'channel' && <CopyButton text={`${location.origin}/chat/${id}`} label={said.copyLink} />}
          <div class="row">
            {kind !== 'direct' && (
              <button type="button" class="button" onClick={show('invite')}>
                {said.invitePeople}
              </button>
            )}
            {kind !== 'direct' && !hasRole(conversation, 'owner') && (
              <button type="button" class="button" onClick={() => report(path)}>
                {common.value.report}
              </button>
            )}
            <button type="button" class="button danger" onClick={show('leave')}>
              {said.leave}
            </button>
          </div>
        </div>
        {kind !== 'direct' && <Members conversation={conversation} roster="members" />}
        {kind !== 'direct' && <Members conversation={conversation} roster="invited" />}
        {isAdmin && <Members conversation={conversation} roster="banned" />}
      </div>
      {dialog.value === 'invite' && <Invite id={id} onClose={show(null)} />}
      {dialog.value === 'leave' && (
        <Sure
          title={title}
          text={said.leaveSure[kind]}
          action={said.leave}
          onDelete={() => leave(id)}
          onClose={show(null)}
        />
      )}
    </>
  );
};

const LISTING = '/v2/conversations/{conversation}/listing';

/** Whether a channel is in the public list. */
const Listing = ({ id }: { id: string }) => {
  const path = { conversation: id };
  const { value, error, load } = useLoaded(`listing ${id}`, () => call('get', LISTING, { path }));
  const change = (is_listed: boolean) => call('put', LISTING, { path, body: { is_listed } }).then(load);
  if (!value.value) return <Problem error={error.value} onRetry={load} />;
  return (
    <Switch name={texts.value.listed} hint={texts.value.listedMore} isOn={value.value.is_listed} onChange={change} />
  );
};

type SwitchProps = { name: string; hint: string; isOn: boolean; onChange: (isOn: boolean) => Promise<unknown> };

/** A setting that shows at once, and is taken back when the server refuses it. */
const Switch = ({ name, hint, isOn, onChange }: SwitchProps) => {
  const isShownOn = useSignal(isOn);
  const { error, attempt } = useAttempts();
  useEffect(() => {
    isShownOn.value = isOn;
  }, [isOn]);
  const change = (isWanted: boolean) =>
    attempt(async () => {
      isShownOn.value = isWanted;
      try {
        await onChange(isWanted);
      } catch (reason) {
        isShownOn.value = isOn;
        throw reason;
      }
    });
  return (
    <>
      <label class="check">
        <input type="checkbox" checked={isShownOn} onChange={(event) => change(event.currentTarget.checked)} />
        <span>
          <b>{name}</b>
          <small>{hint}</small>
        </span>
      </label>
      <Problem error={error.value} />
    </>
  );
};

const Invite = ({ id, onClose }: { id: string; onClose: () => void }) => {
  const invited = useSignal<readonly string[]>([]);
  const { error, attempt } = useAttempts();
  const invite = (user: string) =>
    attempt(async () => {
      const path = { conversation: id, user };
      await conversations().change(id, call('put', '/v2/conversations/{conversation}/invitations/{user}', { path }));
      invited.value = [...new Set([...invited.value, user])];
    });
  return (
    <Dialog title={texts.value.invitePeople} onClose={onClose}>
      <Picker action={texts.value.invite} picked={invited.value} onPick={invite} />
      <Problem error={error.value} />
      <div class="row">
        <button type="button" class="button" onClick={onClose}>
          {common.value.close}
        </button>
      </div>
    </Dialog>
  );
};
