import { useEffect, useMemo } from 'preact/hooks';
import { following } from '../following';
import { Person } from '../parts/Person';
import { publicList, trendingList } from '../posts/lists';
import { me } from '../state';
import { texts } from '../texts';

const SUGGESTED_MAX = 5;

/** People to follow: authors of trending and of recent public posts. Without any, it shows nothing. */
export const Suggested = () => {
  const lists = [trendingList(), publicList()];
  const isKnown = following.value !== null;
  // A row stays after a click on Follow, so that the others do not move.
  const followed = useMemo(() => following.value, [isKnown]);
  useEffect(() => {
    for (const list of lists) if (!list.items.value.length) void list.more();
  }, lists);
  if (!followed) return null;
  const authors = new Set(lists.flatMap((list) => list.items.value.map((it) => it.author)));
  const users = [...authors].filter((it) => it !== me.value?.user && !followed.includes(it));
  if (!users.length) return null;
  return (
    <section class="suggested">
      <h2>{texts.value.peopleToFollow}</h2>
      {users.slice(0, SUGGESTED_MAX).map((it) => (
        <Person key={it} user={it} />
      ))}
    </section>
  );
};
