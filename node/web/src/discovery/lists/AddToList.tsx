import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { Dialog } from '../../parts/Dialog';
import { Ghosts } from '../../parts/Ghosts';
import { Problem } from '../../parts/Problem';
import { useAttempts } from '../../parts/work';
import { texts } from '../../people/texts';
import { NameField } from './NameField';
import { createList, listsWith, putMember, useLists } from './own';

type Props = { user: string; handle: string; onClose: () => void };

/** Puts a user into lists, or takes them out. */
export const AddToList = ({ user, handle, onClose }: Props) => {
  const { value, error, load } = useLists();
  const having = useSignal<ReadonlySet<string> | null>(null);
  const { error: problem, attempt } = useAttempts();
  const { addOf, createList: create, done } = texts.value;
  const lists = value.value;
  useEffect(() => {
    if (lists && !having.value)
      void attempt(async () => {
        having.value = await listsWith(user, lists);
      });
  }, [lists]);

  const show = (list: string, isIn: boolean) => {
    const rest = [...(having.value ?? [])].filter((it) => it !== list);
    having.value = new Set(isIn ? [...rest, list] : rest);
  };
  const put = (list: string, isIn: boolean) =>
    attempt(async () => {
      show(list, isIn);
      try {
        await putMember(list, user, isIn);
      } catch (reason) {
        show(list, !isIn);
        throw reason;
      }
    });
  const make = async (name: string) => {
    const { list } = await createList(name);
    await load();
    await put(list, true);
  };
  return (
    <Dialog title={addOf(handle)} onClose={onClose}>
      <div class="in-lists">
        {!(lists && having.value) && !error.value && !problem.value && <Ghosts count={1} />}
        {having.value &&
          lists?.map(({ list, name }) => (
            <label key={list} class="check">
              <input
                type="checkbox"
                checked={having.value?.has(list) ?? false}
                onChange={(event) => put(list, event.currentTarget.checked)}
              />
              <bdi>{name}</bdi>
            </label>
          ))}
        <Problem error={error.value ?? problem.value} />
        {/* Comes with the lists, so that it does not take the focus and open a keyboard. */}
        {having.value && <NameField action={create} onSend={make} />}
        <div class="row">
          <button type="button" class="button primary" onClick={onClose}>
            {done}
          </button>
        </div>
      </div>
    </Dialog>
  );
};
