import { following } from '../following';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { LongList } from '../parts/LongList';
import { Person } from '../parts/Person';
import { Finder } from '../people/Finder';
import { Suggested } from '../people/Suggested';
import { PeopleTabs } from '../people/Tabs';
import { texts } from '../texts';
import { useTitle } from '../title';

/** Finding people, and whom one follows. */
export const People = () => {
  const { people, youFollow } = texts.value;
  useTitle(people);
  return (
    <>
      <h1 class="title">{people}</h1>
      <PeopleTabs at="/people" />
      <Finder row={row} />
      <Suggested />
      <h2 class="section">
        {youFollow} {following.value && <span class="count">{following.value.length}</span>}
      </h2>
      <Followed />
    </>
  );
};

const keyOf = (user: string) => user;
const row = (user: string) => <Person key={user} user={user} />;

const Followed = () => {
  const { followNobody, followNobodyMore, seeEveryone, youFollow } = texts.value;
  if (!following.value) return <Ghosts />;
  if (following.value.length) {
    return (
      <LongList items={following.value} keyOf={keyOf} role="list" label={youFollow}>
        {row}
      </LongList>
    );
  }
  return (
    <Empty title={followNobody}>
      <p>{followNobodyMore}</p>
      <a class="button" href="/everyone">
        {seeEveryone}
      </a>
    </Empty>
  );
};
