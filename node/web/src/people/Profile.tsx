import { Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { openDirect } from '../chat/conversations';
import { following } from '../following';
import { later } from '../later';
import { BellButton } from '../parts/BellButton';
import { Empty } from '../parts/Empty';
import { Face } from '../parts/Face';
import { FollowButton } from '../parts/FollowButton';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { Locked } from '../parts/Person';
import { Problem } from '../parts/Problem';
import { Toast } from '../parts/Toast';
import { useLoaded } from '../parts/useLoaded';
import { useWork } from '../parts/work';
import { Body } from '../posts/Body';
import { authorList, pinList } from '../posts/lists';
import { PostCard } from '../posts/PostCard';
import { Posts } from '../posts/Posts';
import { me } from '../state';
import { texts as common, date, short } from '../texts';
import { useTitle } from '../title';
import { isolated } from '../userText';
import { learnPeople } from '.';
import { PersonMenu } from './PersonMenu';
import { Banner } from './PictureField';
import { readRelation, relationOf } from './relation';
import { Standing } from './Standing';
import { texts } from './texts';

const HiddenProfile = later(async () => (await import('../moderation/pages')).HiddenProfile, <Ghosts />);

/** The profile opens across a block, where it can be taken back. Its counts are not shown then. */
function noCountsAcrossBlock(error: unknown) {
  if (error instanceof Refusal && error.code === 'user_blocked') return { followers: 0, following: 0, posts: 0 };
  throw error;
}

async function read(handle: string) {
  const { user } = await call('get', '/v2/handles/{handle}', { path: { handle } });
  const [profile, counts] = await Promise.all([
    call('get', '/v2/users/{user}', { path: { user } }),
    call('get', '/v2/users/{user}/counts', { path: { user } }).catch(noCountsAcrossBlock),
    me.value && user !== me.value.user && readRelation(user),
    // Above all others, so they come first.
    pinList(user).refresh(true),
  ]);
  learnPeople([profile]);
  return { ...profile, ...counts };
}
type Person = Awaited<ReturnType<typeof read>>;

/** The end of the address of each tab. */
const TABS = { posts: '', comments: '/replies', media: '/media' };
type Tab = keyof typeof TABS;

/** A user, and what they have written. */
export const Profile = ({ handle, tab = 'posts' }: { handle: string; tab?: Tab }) => {
  const { value, error, load } = useLoaded(`profile ${handle}`, () => read(handle));
  const person = value.value;
  useTitle(person?.display_name ? `${isolated(person.display_name)} (@${handle})` : handle);
  if (error.value instanceof Refusal && error.value.status === 404)
    return <HiddenProfile handle={handle} onShown={load} />;
  if (!person) return error.value ? <Problem error={error.value} onRetry={load} /> : <Ghosts />;
  const relation = relationOf(person.user).value;
  const isClosed = person.is_locked && person.user !== me.value?.user && !following.value?.includes(person.user);
  const nothing = tab === 'posts' ? common.value.noPosts(person.handle) : texts.value.emptyTabs[tab];
  return (
    <>
      {person.banner && <Banner user={person.user} file={person.banner} />}
      <Card person={person} onChange={load} />
      {/* Neither reads the other across a block. */}
      {!relation?.is_blocked && !relation?.is_blocking && (
        <>
          <Tabs handle={handle} at={tab} />
          {tab === 'posts' && <Pins person={person} />}
          <Posts
            key={`${tab} ${isClosed}`}
            list={authorList(person.user, tab)}
            channel={me.value && tab === 'posts' ? `posts:${person.user}` : undefined}
            author={{ author: person.user, handle: person.handle }}
            empty={<Empty title={isClosed ? texts.value.forFollowersOnly(person.handle) : nothing} />}
          />
        </>
      )}
    </>
  );
};

const Tabs = ({ handle, at }: { handle: string; at: Tab }) => (
  <nav class="tabs" aria-label={common.value.posts}>
    {(Object.keys(TABS) as Tab[]).map((it) => (
      <a key={it} href={`/u/${handle}${TABS[it]}`} aria-current={it === at ? 'page' : undefined}>
        {texts.value.profileTabs[it]}
      </a>
    ))}
  </nav>
);

/** What its author wants to be read first. */
const Pins = ({ person: { user } }: { person: Person }) => {
  const pins = pinList(user).items.value;
  if (!pins.length) return null;
  return (
    <section class="pins" aria-label={common.value.pinned}>
      <p class="hint">
        <Icon name="pin" />
        {common.value.pinned}
      </p>
      {pins.map((it) => (
        <PostCard key={it.post} post={it} />
      ))}
    </section>
  );
};

type Props = { person: Person; onChange: () => void };

const Card = ({ person, onChange }: Props) => {
  const { user, handle, display_name } = person;
  const isMine = user === me.value?.user;
  const relation = relationOf(user).value;
  return (
    <section class="person">
      <header>
        <Face user={user} handle={handle} />
        <div class="called">
          <h1>
            <bdi>{display_name ?? handle}</bdi>
            {person.is_locked && <Locked />}
          </h1>
          <p>
            {display_name && <span>@{handle}</span>}
            <span>{common.value.joined(date(person.created_at))}</span>
            {relation?.is_follower && !relation.is_blocked && <span class="badge">{texts.value.followsYou}</span>}
          </p>
        </div>
      </header>
      <div class="does">{isMine ? <OwnButtons /> : <Buttons person={person} onChange={onChange} />}</div>
      <Standing user={user} handle={handle} onChange={onChange} />
      <About person={person} />
      <Counts person={person} />
    </section>
  );
};

const OwnButtons = () => (
  <>
    <a class="button" href="/settings/profile">
      {texts.value.editProfile}
    </a>
    <a class="button" href="/bookmarks">
      {common.value.bookmarks}
    </a>
  </>
);

const Buttons = ({ person: { user, handle, is_locked }, onChange }: Props) => {
  const relation = relationOf(user).value;
  if (!me.value) return <FollowButton user={user} handle={handle} />;
  const isOpen = !relation?.is_blocked && !relation?.is_blocking;
  return (
    <>
      {isOpen && <FollowButton user={user} handle={handle} onChange={onChange} />}
      {isOpen && <MessageButton user={user} />}
      {/* Only public posts are announced. */}
      {isOpen && !is_locked && <BellButton user={user} handle={handle} />}
      <PersonMenu user={user} handle={handle} onChange={onChange} />
    </>
  );
};

const MessageButton = ({ user }: { user: string }) => {
  const { error, run } = useWork();
  return (
    <>
      <button type="button" class="button" onClick={() => run(() => openDirect(user))}>
        {texts.value.message}
      </button>
      {error.value !== null && <Toast error={error.value} />}
    </>
  );
};

/** What users say of themselves. */
const About = ({ person: { about, links = [] } }: { person: Person }) =>
  (about || links.length > 0) && (
    <div class="about">
      {about && <Body text={about} />}
      {links.length > 0 && (
        <ul>
          {links.map(({ label, url }) => (
            <li key={url}>
              <a href={url} target="_blank" rel="noopener nofollow" title={url}>
                <Icon name="link" />
                <bdi>{label}</bdi>
              </a>
            </li>
          ))}
        </ul>
      )}
    </div>
  );

const Counts = ({ person }: { person: Person }) => {
  const { followerCount, postCount } = common.value;
  const { handle } = person;
  const relation = relationOf(person.user).value;
  if (relation?.is_blocked || relation?.is_blocking) return null;
  return (
    <ul class="counts">
      <li>
        <b>{short(person.posts)}</b> {postCount(person.posts)}
      </li>
      <li>
        <a href={`/u/${handle}/followers`}>
          <b>{short(person.followers)}</b> {followerCount(person.followers)}
        </a>
      </li>
      <li>
        <a href={`/u/${handle}/following`}>
          <b>{short(person.following)}</b> {texts.value.followedCount}
        </a>
      </li>
    </ul>
  );
};
