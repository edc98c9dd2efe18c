import { useContext } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { Icon } from '../parts/Icon';
import { texts } from '../texts';
import { Attached } from './Attached';
import { Body, highlighted, Matches } from './Body';

/** The text of a post. A content warning hides it until it is opened, with all that is attached. */
export const Text = ({ post }: { post: Post }) => {
  const matches = useContext(Matches);
  const body = <Body text={post.body} mentions={post.mentions} />;
  if (!post.warning) return body;
  const { showText, hideText } = texts.value;
  return (
    <details class="warned">
      <summary>
        <Icon name="warning" />
        <span dir="auto">{highlighted(post.warning, matches)}</span>
        <b class="show">{showText}</b>
        <b class="hide">{hideText}</b>
      </summary>
      {body}
      <Attached post={post} />
    </details>
  );
};
