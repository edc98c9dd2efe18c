import { Perched } from '../parts/Bird';
import { Empty } from '../parts/Empty';
import { publicList } from '../posts/lists';
import { Posts } from '../posts/Posts';
import { siteName } from '../siteName';
import { texts } from '../texts';
import { useTitle } from '../title';

const PERCHED_MAX = 9;

/** For visitors without an account, or not logged in: what this is, what happens here now, and the way in. */
export const Welcome = () => {
  const { welcome, welcomeMore, join, logIn, liveNow, nothingYet, nothingYetMore } = texts.value;
  const list = publicList();
  useTitle(texts.value.home, list.fresh.value.length > 0);
  // The authors of the latest posts sit there.
  const handles = [...new Set(list.items.value.map((it) => it.handle))].slice(0, PERCHED_MAX);
  return (
    <>
      <section class="welcome">
        <div class="birds" aria-hidden="true">
          {handles.length ? handles.map((it) => <Perched key={it} handle={it} />) : <Perched />}
        </div>
        <h1>{welcome(siteName)}</h1>
        <p>{welcomeMore}</p>
        <div class="row">
          <a class="button primary" href="/join">
            {join}
          </a>
          <a class="button" href="/login">
            {logIn}
          </a>
        </div>
      </section>
      <h2 class="section">{liveNow}</h2>
      <Posts
        list={list}
        channel="public:all"
        empty={
          <Empty title={nothingYet}>
            <p>{nothingYetMore}</p>
          </Empty>
        }
      />
    </>
  );
};
