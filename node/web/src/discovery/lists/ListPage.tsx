import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { go } from '../../address';
import { call } from '../../api/client';
import { NotFound } from '../../pages/NotFound';
import { Dialog } from '../../parts/Dialog';
import { Empty } from '../../parts/Empty';
import { Ghosts } from '../../parts/Ghosts';
import { Menu } from '../../parts/Menu';
import { PersonRow } from '../../parts/Person';
import { Problem } from '../../parts/Problem';
import { Sure } from '../../parts/Sure';
import { Toast } from '../../parts/Toast';
import { useAttempts } from '../../parts/work';
import { PeopleList } from '../../people/People';
import { membersOf, takeOut } from '../../people/rows';
import { texts } from '../../people/texts';
import type { Person } from '../../people/types';
import { listFeed } from '../../posts/lists';
import { Posts } from '../../posts/Posts';
import { texts as common } from '../../texts';
import { useTitle } from '../../title';
import { isolated } from '../../userText';
import { NameField } from './NameField';
import { putMember, type UserList, useLists } from './own';

type Props = { list: string };

// Milliseconds. Lists have no channel: their members may be many, and are not followed.
const REFRESH_EVERY = 30_000;

/** What the members of a list have posted. */
export const ListPage = ({ list }: Props) => {
  const { noListPosts, noListPostsMore, addPeople } = texts.value;
  useEffect(() => {
    const timer = setInterval(() => {
      if (!document.hidden) void listFeed(list).refresh(false);
    }, REFRESH_EVERY);
    return () => clearInterval(timer);
  }, [list]);
  return (
    <OfList list={list} at="posts">
      <Posts
        list={listFeed(list)}
        empty={
          <Empty title={noListPosts}>
            <p>{noListPostsMore}</p>
            <a class="button" href={`/lists/${list}/members`}>
              {addPeople}
            </a>
          </Empty>
        }
      />
    </OfList>
  );
};

/** Who is in a list. */
export const ListMembers = ({ list }: Props) => {
  const { members, noMembers, noMembersMore, removeMember, removeMemberOf } = texts.value;
  const { error, attempt } = useAttempts();
  const people = membersOf(list);
  const row = (person: Person) => (
    <PersonRow person={person}>
      <button
        type="button"
        class="button"
        aria-label={removeMemberOf(person.handle)}
        onClick={() => attempt(() => takeOut(people, person.user, () => putMember(list, person.user, false)))}
      >
        {removeMember}
      </button>
    </PersonRow>
  );
  return (
    <OfList list={list} at="members">
      <PeopleList
        list={people}
        label={members}
        row={row}
        empty={
          <Empty title={noMembers}>
            <p>{noMembersMore}</p>
          </Empty>
        }
      />
      <Toast error={error.value} />
    </OfList>
  );
};

/** The name of a list, what one can do with it, and its two pages. */
const OfList = ({ list, at, children }: Props & { at: 'posts' | 'members'; children: ComponentChildren }) => {
  const { value, error, load } = useLists();
  const found = value.value?.find((it) => it.list === list);
  const { members } = texts.value;
  const { posts } = common.value;
  useTitle(found?.name ?? common.value.lists);
  if (error.value) return <Problem error={error.value} onRetry={load} />;
  if (!value.value) return <Ghosts />;
  if (!found) return <NotFound />;
  const tabs = { posts: [`/lists/${list}`, posts], members: [`/lists/${list}/members`, members] } as const;
  return (
    <>
      <header class="list-head">
        <h1 dir="auto">{found.name}</h1>
        <ListMenu list={found} onChange={load} />
      </header>
      <nav class="tabs" aria-label={found.name}>
        {Object.entries(tabs).map(([each, [address, name]]) => (
          <a key={each} href={address} aria-current={each === at ? 'page' : undefined}>
            {name}
          </a>
        ))}
      </nav>
      {children}
    </>
  );
};

const ListMenu = ({ list: { list, name }, onChange }: { list: UserList; onChange: () => Promise<void> }) => {
  const asked = useSignal<'name' | 'delete' | null>(null);
  const said = texts.value;
  const close = () => {
    asked.value = null;
  };
  const rename = async (wanted: string) => {
    await call('put', '/v2/me/lists/{list}', { path: { list }, body: { name: wanted } });
    await onChange();
    close();
  };
  const remove = async () => {
    await call('delete', '/v2/me/lists/{list}', { path: { list } });
    go('/lists');
  };
  return (
    <>
      <Menu
        name={said.moreOf(name)}
        items={[
          {
            icon: 'edit',
            text: said.renameList,
            onChoose: () => {
              asked.value = 'name';
            },
          },
          {
            icon: 'delete',
            text: said.deleteList,
            isDanger: true,
            onChoose: () => {
              asked.value = 'delete';
            },
          },
        ]}
      />
      {asked.value === 'name' && (
        <Dialog title={said.renameList} onClose={close}>
          <NameField name={name} action={common.value.save} onSend={rename} />
        </Dialog>
      )}
      {asked.value === 'delete' && (
        <Sure title={said.deleteList} text={said.deleteListSure(isolated(name))} onDelete={remove} onClose={close} />
      )}
    </>
  );
};
