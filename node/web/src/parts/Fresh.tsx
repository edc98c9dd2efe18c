import type { LiveList } from 'roost-sdk';
import { Icon } from './Icon';

type Props<Item> = { list: LiveList<Item>; text: (count: number) => string };

/** Says what has come, and leaves it to the reader when to see it. */
export function Fresh<Item>({ list, text }: Props<Item>) {
  const count = list.fresh.value.length;
  const show = () => {
    list.reveal();
    scrollTo({ top: 0 });
  };
  return (
    <div class="fresh" role="status">
      {count > 0 && (
        <button type="button" class="button" onClick={show}>
          <Icon name="up" />
          {text(count)}
        </button>
      )}
    </div>
  );
}
