import { useSignal } from '@preact/signals';
import { AddToList } from '../discovery/lists/AddToList';
import { report } from '../moderation/report';
import { Menu, type MenuItem } from '../parts/Menu';
import { Sure } from '../parts/Sure';
import { Toast } from '../parts/Toast';
import { useAttempts } from '../parts/work';
import { texts as common } from '../texts';
import { block, mute, readRelation, relationOf, removeFollower } from './relation';
import { texts } from './texts';

type Props = {
  user: string;
  handle: string;
  /** Calls after a block, or after a follower was removed. */
  onChange?: () => void;
};
type Asked = 'block' | 'remove' | 'list' | null;

/** What one can do about a person, besides following them. */
export const PersonMenu = ({ user, handle, onChange }: Props) => {
  const asked = useSignal<Asked>(null);
  const { error, attempt } = useAttempts();
  const relation = relationOf(user).value;
  const said = texts.value;
  const read = async () => {
    if (!relation) await attempt(() => readRelation(user));
  };

  const ask = (what: Asked) => () => {
    asked.value = what;
  };
  const close = ask(null);
  const finish = async (work: Promise<unknown>) => {
    await work;
    close();
    onChange?.();
  };
  const items: MenuItem[] = [
    { icon: 'list-add', text: said.addToList, onChoose: ask('list') },
    {
      icon: 'mute',
      text: relation?.is_muted ? said.unmute : said.mute,
      onChoose: () => attempt(() => mute(user, !relation?.is_muted)),
    },
  ];
  if (relation?.is_follower) items.push({ icon: 'follow-end', text: said.removeFollower, onChoose: ask('remove') });
  items.push(
    relation?.is_blocked
      ? { icon: 'block', text: said.unblock, onChoose: () => attempt(() => finish(block(user, false))) }
      : { icon: 'block', text: said.block, isDanger: true, onChoose: ask('block') },
    { icon: 'report', text: common.value.report, isDanger: true, onChoose: () => report({ account: user }) },
  );
  return (
    <>
      <Menu name={said.moreOf(handle)} items={items} onOpen={read} />
      {asked.value === 'list' && <AddToList user={user} handle={handle} onClose={close} />}
      {asked.value === 'block' && (
        <Sure
          title={said.blockOf(handle)}
          text={common.value.blockSure}
          action={said.block}
          onDelete={() => finish(block(user, true))}
          onClose={close}
        />
      )}
      {asked.value === 'remove' && (
        <Sure
          title={said.removeOf(handle)}
          text={said.removeSure}
          action={said.removeFollower}
          onDelete={() => finish(removeFollower(user))}
          onClose={close}
        />
      )}
      {error.value !== null && <Toast error={error.value} />}
    </>
  );
};
