import { Empty } from '../parts/Empty';
import { bookmarkList } from '../posts/lists';
import { Posts } from '../posts/Posts';
import { texts } from '../texts';
import { useTitle } from '../title';

/** The posts that one has bookmarked. */
export const Bookmarks = () => {
  const { bookmarks, noBookmarks, noBookmarksMore } = texts.value;
  useTitle(bookmarks);
  const none = (
    <Empty title={noBookmarks}>
      <p>{noBookmarksMore}</p>
    </Empty>
  );
  return (
    <>
      <h1 class="title section">{bookmarks}</h1>
      <Posts list={bookmarkList()} empty={none} />
    </>
  );
};
