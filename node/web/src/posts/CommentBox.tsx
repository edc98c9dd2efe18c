import type { Post } from 'roost-sdk';
import { type Finished, publishComment } from '../api/outbox';
import { me } from '../state';
import { blankComment, commentDraft } from './drafts';
import { branchOf, itemOf } from './thread';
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
  const { user, handle } = me.value!;
  const [blank, writing] = [blankComment(of), commentDraft(of)];
  const publish = async (written: Finished) => {
    const { post, attachments } = await publishComment(written, of);
    const { body, warning, visibility } = written;
    const engagement = { likes: 0, shares: 0, comments: 0, is_liked: false, is_shared: false, is_bookmarked: false };
    const reply_to = { author: of.author, post: of.post };
    const card = { post, author: user, handle, body, warning, visibility, attachments, reply_to, engagement };
    const { sent } = branchOf(of);
    const item = itemOf({ ...card, author_id: user, created_at: new Date().toISOString(), mentions: [] });
    sent.value = [...sent.value, item];
  };
  const comment = { handle: of.handle, blank, people: () => [of.author, ...people()], publish };
  return <WriteForm writing={writing} isOpen={isOpen} onSent={onSent} comment={comment} />;
};
