import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { dateAndTime } from '../texts';
import { Rows, Tabs, useList } from './parts';
import { texts } from './texts';
import type { BarredTag } from './types';

const keyOf = (it: BarredTag) => it.tag;

/** Bars hashtags, lists them, and lifts their bars. */
export const Tags = () => {
  const { isBusy, error, run } = useWork();
  const barred = useSignal(0);
  const said = texts.value;
  const list = useList(`tags ${barred.value}`, keyOf, (query) => call('get', '/v2/moderation/tags', { query }));
  const bar = (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const fields = new FormData(form);
    const tag = String(fields.get('tag')).trim().replace(/^#/, '');
    const note = String(fields.get('note')).trim();
    void run(async () => {
      await call('put', '/v2/moderation/tags/{tag}', { path: { tag }, body: { note } });
      form.reset();
      barred.value += 1;
    });
  };
  const lift = (tag: string) =>
    run(async () => {
      await call('delete', '/v2/moderation/tags/{tag}', { path: { tag } });
      list.remove(tag);
    });
  return (
    <>
      <Tabs title={said.tags} />
      <div class="moderation-tools">
        <p>{said.barEffect}</p>
        <form onSubmit={bar}>
          <label class="field">
            {said.tag}
            <input name="tag" autocapitalize="none" maxLength={61} pattern="\s*#?[^\s#.]+\s*" required />
          </label>
          <label class="field">
            {said.reason}
            <input name="note" dir="auto" maxLength={500} />
          </label>
          <button type="submit" class="button danger" disabled={isBusy}>
            {said.bar}
          </button>
        </form>
        <Problem error={error.value} />
      </div>
      <Rows list={list} empty={said.noTags}>
        {({ tag, note, created_at }) => (
          <li key={tag} class="compact">
            <div>
              <b>#{tag}</b>
              <p class="faint">{dateAndTime(created_at)}</p>
              {note && <p dir="auto">{note}</p>}
            </div>
            <button type="button" class="button" disabled={isBusy} onClick={() => lift(tag)}>
              {said.unbar}
            </button>
          </li>
        )}
      </Rows>
    </>
  );
};
