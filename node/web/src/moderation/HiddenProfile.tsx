import { Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { NotFound } from '../pages/NotFound';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { me } from '../state';
import { date, dateAndTime } from '../texts';
import { useTitle } from '../title';
import { ActionButton, Rows, useList } from './parts';
import { Shown } from './Shown';
import { texts } from './texts';
import type { Account, Content, Post } from './types';

const keyOf = (it: Post) => it.post;

async function review(handle: string) {
  if (!me.value || !(await call('get', '/v2/me/role')).is_moderator) return 'unknown';
  const [account] = (await call('get', '/v2/moderation/accounts', { query: { handle } })).items;
  return account ? call('get', '/v2/moderation/accounts/{user}', { path: { user: account.user } }) : 'unknown';
}

/** Stands in for a profile that was not found. Moderators see a suspended or pending account here. */
export const HiddenProfile = ({ handle, onShown }: { handle: string; onShown: () => void }) => {
  const { value, error, load } = useLoaded(`review ${handle}`, () => review(handle));
  const status = error.value instanceof Refusal && error.value.status;
  if (value.value === 'unknown' || status === 404 || status === 422) return <NotFound />;
  if (error.value) return <Problem error={error.value} onRetry={load} />;
  return value.value ? <Review {...value.value} onShown={onShown} /> : <Ghosts />;
};

type Props = { account: Account; content: Content; onShown: () => void };

const Review = ({ account: { user, handle, standing, created_at }, content, onShown }: Props) => {
  const said = texts.value;
  const list = useList(user, keyOf, (query) =>
    call('get', '/v2/moderation/accounts/{user}/posts', { path: { user }, query }),
  );
  useTitle(`@${handle}`);
  return (
    <>
      <h1 class="title">@{handle}</h1>
      <ul class="moderation-rows">
        <li>
          <header>
            <span class="badge">{said.standings[standing]}</span>
            <span class="faint">{said.registered(date(created_at))}</span>
          </header>
          <p>{said.hiddenProfile}</p>
          <Shown content={content} />
          <div class="row">
            <ActionButton
              action={standing === 'pending' ? 'approve' : 'unsuspend'}
              subject={{ account: user }}
              onDone={onShown}
            />
          </div>
        </li>
      </ul>
      <Rows list={list} empty={said.noPosts}>
        {(it) => (
          <li key={it.post}>
            <Shown content={it.content} caption={dateAndTime(it.created_at)} />
            <div class="row">
              <ActionButton
                action="take_down"
                subject={{ post: { author: user, post: it.post } }}
                onDone={() => list.remove(it.post)}
              />
            </div>
          </li>
        )}
      </Rows>
    </>
  );
};
