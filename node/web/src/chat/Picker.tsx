import { following } from '../following';
import { Icon } from '../parts/Icon';
import { PersonRow } from '../parts/Person';
import { personOf } from '../people';
import { Finder } from '../people/Finder';
import { me } from '../state';
import { texts as common } from '../texts';

const SUGGESTED_MAX = 20;

type Props = {
  /** What the button beside each user says. */
  action: string;
  /** Who is picked, where one picks several. */
  picked?: readonly string[];
  onPick: (user: string) => void;
};

/** Picks users: by handle or name, or among those whom one follows. */
export const Picker = ({ action, picked, onPick }: Props) => {
  const suggested = following.value?.slice(0, SUGGESTED_MAX) ?? [];
  const found = picked?.filter((it) => !suggested.includes(it)) ?? [];
  const row = (user: string) => {
    const person = personOf(user);
    const isPicked = picked?.includes(user);
    if (!person) return null;
    return (
      <PersonRow key={user} person={person}>
        {user === me.value?.user ? (
          <span class="badge">{common.value.thisIsYou}</span>
        ) : (
          <button
            type="button"
            class="button"
            aria-label={`${action}: ${person.handle}`}
            aria-pressed={isPicked}
            onClick={() => onPick(user)}
          >
            {isPicked && <Icon name="done" />}
            {action}
          </button>
        )}
      </PersonRow>
    );
  };
  return (
    <div class="picker">
      <Finder row={row} />
      {[...found, ...suggested].map(row)}
    </div>
  );
};
