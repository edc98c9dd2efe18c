import type { Visibility } from '../api/posts';
import { Icon, type IconName } from '../parts/Icon';
import { texts } from '../texts';

/** From the widest audience to the narrowest. */
export const VISIBILITY_ICONS: Record<Visibility, IconName> = {
  public: 'everyone',
  followers: 'locked',
  mentioned: 'mention',
};
const VISIBILITIES = Object.keys(VISIBILITY_ICONS) as Visibility[];

type Props = { value: Visibility; widest: Visibility; onChoose: (value: Visibility) => void };

/** Chooses who may read a post. */
export const Readers = ({ value, widest, onChoose }: Props) => {
  const { readers, readersOf } = texts.value;
  return (
    <label class="select readers">
      <Icon name={VISIBILITY_ICONS[value]} />
      <select
        name="visibility"
        aria-label={readers}
        value={value}
        onChange={(event) => onChoose(event.currentTarget.value as Visibility)}
      >
        {VISIBILITIES.slice(VISIBILITIES.indexOf(widest)).map((it) => (
          <option key={it} value={it}>
            {readersOf[it]}
          </option>
        ))}
      </select>
    </label>
  );
};
