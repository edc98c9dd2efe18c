import type { Post } from 'roost-sdk';
import { blankComment, commentDraft } from './drafts';
import { WriteForm } from './WriteForm';

type Props = {
  of: Post;
  /** The users of the thread. */
  people: () => readonly string[];
  /** Whether it was opened by a click, and takes the focus. */
  isOpen?: boolean;
  onSent?: () => void;
};

/** The form for a comment. */
export const CommentBox = ({ of, people, isOpen = false, onSent = () => {} }: Props) => {
  const [blank, writing] = [blankComment(of), commentDraft(of)];
  const comment = { of, blank, people: () => [of.author, ...people()] };
  return <WriteForm writing={writing} isOpen={isOpen} onSent={onSent} comment={comment} />;
};
