import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { me } from '../state';
import { useTitle } from '../title';
import { saveExport } from './export';
import { texts } from './texts';

/** Everything that the server keeps of the user, in one file. */
export const MyData = () => {
  const { isBusy, error, run } = useWork();
  const count = useSignal<number | null>(null);
  const isDone = useSignal(false);
  const said = texts.value;
  useTitle(said.myData);
  const load = () =>
    run(async () => {
      isDone.value = false;
      const items = await readAll((it) => {
        count.value = it;
      });
      saveExport(me.value!, items);
      isDone.value = true;
    });
  return (
    <>
      <h1 class="title">{said.myData}</h1>
      <div class="intro my-data">
        <p>{said.myDataMore}</p>
        <button type="button" class="button primary" disabled={isBusy} onClick={load}>
          {said.download}
        </button>
        <p role="status">
          {isBusy.value && said.collecting(count.value ?? 0)}
          {isDone.value && said.downloaded(count.value ?? 0)}
        </p>
        <Problem error={error.value} />
      </div>
    </>
  );
};

async function readAll(onProgress: (count: number) => void) {
  const items: unknown[] = [];
  let cursor: string | null | undefined;
  do {
    onProgress(items.length);
    const page = await call('get', '/v2/me/export', { query: cursor ? { cursor } : {} });
    items.push(...page.items);
    cursor = page.next;
  } while (cursor);
  onProgress(items.length);
  return items;
}
