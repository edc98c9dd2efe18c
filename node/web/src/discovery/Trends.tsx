import { Empty } from '../parts/Empty';
import { Problem } from '../parts/Problem';
import { FeedHeader } from '../posts/Home';
import { trendingList } from '../posts/lists';
import { Posts } from '../posts/Posts';
import { texts } from '../texts';
import { useTitle } from '../title';
import { TrendingTags } from './TrendingTags';

const TAGS_MAX = 20;

/** What many people write about now, and the posts that they react to. */
export const Trends = () => {
  const { trends, trendingPosts, nothingTrends, nothingTrendsMore } = texts.value;
  useTitle(trends);
  const none = (
    <Empty title={nothingTrends}>
      <p>{nothingTrendsMore}</p>
    </Empty>
  );
  return (
    <>
      <h1 class="unseen">{trends}</h1>
      <FeedHeader at="/trends" />
      <TrendingTags most={TAGS_MAX} problem={(error, load) => <Problem error={error} onRetry={load} />} />
      <h2 class="section">{trendingPosts}</h2>
      <Posts list={trendingList()} empty={none} />
    </>
  );
};
