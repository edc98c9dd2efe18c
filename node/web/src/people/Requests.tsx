import { call } from '../api/client';
import { Empty } from '../parts/Empty';
import { PersonRow } from '../parts/Person';
import { Toast } from '../parts/Toast';
import { useAttempts } from '../parts/work';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { PeopleList } from './People';
import { change } from './relation';
import { requests, takeOut } from './rows';
import { PeopleTabs } from './Tabs';
import { texts } from './texts';
import type { Person } from './types';

/** Answers somebody who asks to follow the user. */
export const answer = (user: string, isAccepted: boolean) =>
  takeOut(requests(), user, () =>
    change(user, { has_requested: false, ...(isAccepted && { is_follower: true }) }, () =>
      call(isAccepted ? 'put' : 'delete', '/v2/me/follow-requests/{user}', { path: { user } }),
    ),
  );

/** Who asks to follow the user. */
export const Requests = () => {
  const { error, attempt } = useAttempts();
  const { noRequests, noRequestsMore } = texts.value;
  const { followRequests } = common.value;
  useTitle(followRequests);
  return (
    <>
      <h1 class="title">{followRequests}</h1>
      <PeopleTabs at="/people/requests" />
      <PeopleList
        list={requests()}
        label={followRequests}
        row={(person) => <Row person={person} onAnswer={(it) => attempt(() => answer(person.user, it))} />}
        empty={
          <Empty title={noRequests}>
            <p>{noRequestsMore}</p>
            <a class="button" href="/settings/privacy">
              {common.value.privacy}
            </a>
          </Empty>
        }
      />
      <Toast error={error.value} />
    </>
  );
};

type Props = { person: Person; onAnswer: (isAccepted: boolean) => void };

const Row = ({ person, onAnswer }: Props) => (
  <PersonRow person={person}>
    <Answers handle={person.handle} onAnswer={onAnswer} />
  </PersonRow>
);

/** The two answers to a request. */
export const Answers = ({ handle, onAnswer }: Pick<Props, 'onAnswer'> & { handle: string }) => {
  const { accept, acceptOf, reject, rejectOf } = texts.value;
  return (
    <div class="answers-to">
      <button type="button" class="button primary" aria-label={acceptOf(handle)} onClick={() => onAnswer(true)}>
        {accept}
      </button>
      <button type="button" class="button" aria-label={rejectOf(handle)} onClick={() => onAnswer(false)}>
        {reject}
      </button>
    </div>
  );
};
