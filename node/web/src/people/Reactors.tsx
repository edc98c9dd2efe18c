import { Refusal } from 'roost-sdk';
import { NotFound } from '../pages/NotFound';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { addressOf, authorOf } from '../posts/address';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { PeopleList } from './People';
import { reactorsOf } from './rows';
import { texts } from './texts';

type Props = { handle: string; post: string; reaction: 'like' | 'share' };

/** The people who like a post, or have shared it. */
export const Reactors = ({ handle, post, reaction }: Props) => {
  const { value, error, load } = useLoaded(`author ${post}`, () => authorOf(handle, post));
  const { reactors, noReactors } = texts.value;
  const address = addressOf({ handle, post });
  useTitle(reactors[reaction]);
  if (error.value instanceof Refusal && [404, 422].includes(error.value.status)) return <NotFound />;
  if (!value.value) return error.value ? <Problem error={error.value} onRetry={load} /> : <Ghosts />;
  return (
    <>
      <h1 class="title">
        <a class="back-to" href={address}>
          {common.value.postBy(value.value.handle)}
        </a>
      </h1>
      <nav class="tabs" aria-label={common.value.post}>
        {Object.entries(reactors).map(([each, name]) => (
          <a key={each} href={`${address}/${each}s`} aria-current={each === reaction ? 'page' : undefined}>
            {name}
          </a>
        ))}
      </nav>
      <PeopleList
        key={reaction}
        list={reactorsOf(value.value.user, post, reaction)}
        label={reactors[reaction]}
        empty={<Empty title={noReactors} />}
      />
    </>
  );
};
