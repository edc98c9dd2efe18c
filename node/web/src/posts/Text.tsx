import type { Post } from 'roost-sdk';
import { Icon } from '../parts/Icon';
import { texts } from '../texts';
import { Attached } from './Attached';
import { Body } from './Body';

/** The text of a post. A content warning hides it until it is opened, with all that is attached. */
export const Text = ({ post }: { post: Post }) => {
  if (!post.warning) return <Body text={post.body} />;
  const { showText, hideText } = texts.value;
  return (
    <details class="warned">
      <summary>
        <Icon name="warning" />
        <span dir="auto">{post.warning}</span>
        <b class="show">{showText}</b>
        <b class="hide">{hideText}</b>
      </summary>
      <Body text={post.body} />
      <Attached post={post} />
    </details>
  );
};
