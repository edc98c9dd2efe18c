import { Empty } from '../parts/Empty';
import { tagList } from '../posts/lists';
import { Posts } from '../posts/Posts';
import { texts } from '../texts';
import { useTitle } from '../title';

/** The posts with a hashtag. */
export const Tag = ({ tag }: { tag: string }) => {
  useTitle(`#${tag}`);
  return (
    <>
      <h1 class="title section">#{tag}</h1>
      <Posts list={tagList(tag)} empty={<Empty title={texts.value.noTagged(tag)} />} />
    </>
  );
};
