import { call } from '../api/client';
import { CopyButton } from '../parts/CopyButton';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { dateAndTime } from '../texts';
import { Rows, Tabs, useList } from './parts';
import { texts } from './texts';
import type { Invitation } from './types';

const keyOf = (it: Invitation) => it.code;

/** Makes, lists and revokes invitation codes. */
export const Invitations = () => {
  const { isBusy, error, run } = useWork();
  const said = texts.value;
  const list = useList('invitations', keyOf, (query) => call('get', '/v2/moderation/invitations', { query }));
  const create = (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    const body = { uses_max: Number(fields.get('uses')), hours: 24 * Number(fields.get('days')) };
    void run(async () => list.add(await call('post', '/v2/moderation/invitations', { body }), true));
  };
  const revoke = (code: string) =>
    run(async () => {
      await call('delete', '/v2/moderation/invitations/{code}', { path: { code } });
      list.remove(code);
    });
  return (
    <>
      <Tabs title={said.invitations} />
      <div class="moderation-tools">
        <form onSubmit={create}>
          <label class="field">
            {said.uses}
            <input name="uses" type="number" min={1} max={10_000} defaultValue="1" required />
          </label>
          <label class="field">
            {said.days}
            <input name="days" type="number" min={1} max={366} defaultValue="7" required />
          </label>
          <button type="submit" class="button primary" disabled={isBusy}>
            {said.create}
          </button>
        </form>
        <Problem error={error.value} />
      </div>
      <Rows list={list} empty={said.noInvitations}>
        {({ code, uses, uses_max, expires_at }) => (
          <li key={code} class="compact">
            <div>
              <code>{code}</code>
              <p class="faint">{said.usedUntil(uses, uses_max, dateAndTime(expires_at))}</p>
            </div>
            <div class="row">
              <CopyButton text={`${location.origin}/join#${code}`} name={said.copyLink} label={said.copyLink} />
              <button type="button" class="button danger" disabled={isBusy} onClick={() => revoke(code)}>
                {said.revoke}
              </button>
            </div>
          </li>
        )}
      </Rows>
    </>
  );
};
