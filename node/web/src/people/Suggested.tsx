import { isDismissed, useRecommended, Why } from '../discovery/Recommended';
import { Person } from '../parts/Person';
import { texts } from '../texts';

/** People to follow. A row stays after a click on Follow, so that the others do not move. Without any, it shows nothing. */
export const Suggested = () => {
  const items = useRecommended({ kind: 'people', limit: 5 }).value.value;
  if (!items?.length) return null;
  return (
    <section class="suggested">
      <h2>{texts.value.peopleToFollow}</h2>
      {items.map(
        ({ person, reason }) =>
          person && (
            <div key={person.user}>
              {!isDismissed(person.user) && <Person user={person.user} />}
              <Why item={person.user} reason={reason} />
            </div>
          ),
      )}
    </section>
  );
};
