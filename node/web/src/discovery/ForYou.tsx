import { Empty } from '../parts/Empty';
import { FeedHeader } from '../posts/Home';
import { texts } from '../texts';
import { useTitle } from '../title';
import { Recommended } from './Recommended';

/** Recommended posts, or those with a video. */
export const ForYou = ({ kind }: { kind: 'posts' | 'videos' }) => {
  const { forYou, posts, videosForYou, nothingYet } = texts.value;
  useTitle(forYou);
  return (
    <>
      <h1 class="unseen">{forYou}</h1>
      <FeedHeader at="/for-you" />
      <nav class="tabs" aria-label={forYou}>
        <a href="/for-you" aria-current={kind === 'posts' ? 'page' : undefined}>
          {posts}
        </a>
        <a href="/for-you/videos" aria-current={kind === 'videos' ? 'page' : undefined}>
          {videosForYou}
        </a>
      </nav>
      <Recommended key={kind} query={{ kind, limit: 20 }} empty={<Empty title={nothingYet} />} />
    </>
  );
};
