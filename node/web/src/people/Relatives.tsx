import { Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { NotFound } from '../pages/NotFound';
import { Empty } from '../parts/Empty';
import { leaveRow } from '../parts/focus';
import { FollowButton } from '../parts/FollowButton';
import { Ghosts } from '../parts/Ghosts';
import { Name } from '../parts/Name';
import { PersonRow } from '../parts/Person';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { me } from '../state';
import { useTitle } from '../title';
import { PeopleList } from './People';
import { PersonMenu } from './PersonMenu';
import { followedBy, followersOf } from './rows';
import { texts } from './texts';
import type { Person } from './types';

type Props = { handle: string };

/** Who follows a user. */
export const FollowersPage = ({ handle }: Props) => <Relatives handle={handle} at="followers" />;
/** Whom a user follows. */
export const FollowingPage = ({ handle }: Props) => <Relatives handle={handle} at="following" />;

async function read(handle: string) {
  const { user } = await call('get', '/v2/handles/{handle}', { path: { handle } });
  return call('get', '/v2/users/{user}', { path: { user } });
}

/** A follower of one's own, who can be removed. */
const ownRow = (person: Person) => {
  const { user, handle } = person;
  const leave = () => {
    leaveRow(user);
    followersOf(me.value!.user).remove(user);
  };
  return (
    <PersonRow person={person}>
      <div class="does">
        <FollowButton user={user} handle={handle} />
        <PersonMenu user={user} handle={handle} onChange={leave} />
      </div>
    </PersonRow>
  );
};

const Relatives = ({ handle, at }: Props & { at: 'followers' | 'following' }) => {
  const { value, error, load } = useLoaded(`person ${handle}`, () => read(handle));
  const { followers, followed, nobodyFollows, followsNobody } = texts.value;
  const names = { followers, following: followed };
  useTitle(`${names[at]}: ${handle}`);
  const person = value.value;
  if (error.value instanceof Refusal && error.value.status === 404) return <NotFound />;
  if (!person) return error.value ? <Problem error={error.value} onRetry={load} /> : <Ghosts />;
  const isFollowers = at === 'followers';
  return (
    <>
      <h1 class="title">
        <a class="back-to" href={`/u/${handle}`}>
          <Name {...person} />
        </a>
      </h1>
      <nav class="tabs" aria-label={handle}>
        {Object.entries(names).map(([each, name]) => (
          <a key={each} href={`/u/${handle}/${each}`} aria-current={each === at ? 'page' : undefined}>
            {name}
          </a>
        ))}
      </nav>
      <PeopleList
        key={at}
        list={(isFollowers ? followersOf : followedBy)(person.user)}
        label={names[at]}
        {...(person.user === me.value?.user && isFollowers && { row: ownRow })}
        empty={<Empty title={(isFollowers ? nobodyFollows : followsNobody)(handle)} />}
      />
    </>
  );
};
