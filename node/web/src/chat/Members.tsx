import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Ghosts } from '../parts/Ghosts';
import type { IconName } from '../parts/Icon';
import { Menu } from '../parts/Menu';
import { PersonRow } from '../parts/Person';
import { Problem } from '../parts/Problem';
import { Sure } from '../parts/Sure';
import { useAttempts } from '../parts/work';
import { type Presence, usePresence } from '../presence/usePresence';
import { texts as common } from '../texts';
import { conversations } from './conversations';
import { Dot } from './parts';
import { useRoster } from './roster';
import { type MemberAction, memberActions } from './rules';
import { texts } from './texts';
import type { Conversation, Member, Roster } from './types';

/** The members of a conversation, or who is invited or banned. */
export const Members = ({ conversation, roster }: { conversation: Conversation; roster: Roster }) => {
  const pages = useSignal(1);
  const { users, hasMore, error, load } = useRoster(conversation.conversation, roster, pages.value);
  const presences = usePresence(users && roster === 'members' ? users.map((it) => it.profile.user) : []);
  const title = texts.value.rosters[roster];
  if (!users?.length && !error) return !users && roster === 'members' && <Ghosts count={2} />;
  return (
    <section class="roster" aria-label={title}>
      <h2 class="section">{title}</h2>
      <ul>
        {users?.map((it) => (
          <Row
            key={it.profile.user}
            conversation={conversation}
            member={it}
            presence={presences.get(it.profile.user)}
          />
        ))}
      </ul>
      <Problem error={error} onRetry={load} />
      {hasMore && (
        <button
          type="button"
          class="button chat-more"
          onClick={() => {
            pages.value += 1;
          }}
        >
          {common.value.showMore}
        </button>
      )}
    </section>
  );
};

const ICONS: Record<MemberAction, IconName> = {
  member: 'user',
  admin: 'role',
  owner: 'role',
  remove: 'follow-end',
  ban: 'block',
  unban: 'done',
};

function request(action: MemberAction, path: { conversation: string; user: string }) {
  if (action === 'ban') return call('put', '/v2/conversations/{conversation}/bans/{user}', { path });
  if (action === 'unban') return call('delete', '/v2/conversations/{conversation}/bans/{user}', { path });
  if (action === 'remove') return call('delete', '/v2/conversations/{conversation}/members/{user}', { path });
  return call('put', '/v2/conversations/{conversation}/members/{user}', { path, body: { role: action } });
}

type RowProps = { conversation: Conversation; member: Member; presence: Presence | undefined };

const Row = ({ conversation: { conversation, role: own }, member: { profile, role }, presence }: RowProps) => {
  const isAsking = useSignal(false);
  const { error, attempt } = useAttempts();
  const said = texts.value;
  const act = (action: MemberAction) =>
    conversations().change(conversation, request(action, { conversation, user: profile.user }));
  const close = () => {
    isAsking.value = false;
  };
  const items = memberActions(own!, role).map((action) => ({
    icon: ICONS[action],
    text: said.memberActions[action],
    isDanger: action === 'remove' || action === 'ban',
    onChoose: () => {
      if (action === 'owner') isAsking.value = true;
      else void attempt(() => act(action));
    },
  }));
  return (
    <li>
      <PersonRow person={profile}>
        <Dot presence={presence} />
        {(role === 'admin' || role === 'owner') && <span class="badge">{said.roles[role]}</span>}
        {items.length > 0 && <Menu name={said.manage(profile.handle)} items={items} />}
      </PersonRow>
      <Problem error={error.value} />
      {isAsking.value && (
        <Sure
          title={said.memberActions.owner}
          text={said.ownerSure(profile.handle)}
          action={said.memberActions.owner}
          onDelete={() => act('owner').then(close)}
          onClose={close}
        />
      )}
    </li>
  );
};
