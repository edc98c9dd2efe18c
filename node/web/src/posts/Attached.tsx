import type { Post } from 'roost-sdk';
import { Pictures } from '../pictures/Pictures';
import { LinkCard } from '../previews/LinkCard';
import { marksOf } from './markup';
import { PollBox } from './PollBox';
import { Quoted } from './Quoted';
import { ShownPost } from './views';

/** What a post has below its text. */
export const Attached = ({ post }: { post: Post }) => (
  <ShownPost.Provider value={post}>
    {post.attachments?.map((it) =>
      'files' in it ? (
        <Pictures key="files" owner={post.author} pictures={it.files} />
      ) : (
        <PollBox key={it.poll} id={it.poll} post={post} />
      ),
    )}
    {post.quote && <Quoted of={post.quote} />}
    {!post.quote && !post.attachments?.length && <LinkCard marks={marksOf(post.body)} context={post.post} />}
  </ShownPost.Provider>
);
