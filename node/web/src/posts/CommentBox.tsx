import type { Post } from 'roost-sdk';
import { BLANK } from '../api/outbox';
import { CopyButton } from '../parts/CopyButton';
import { Face } from '../parts/Face';
import { Icon } from '../parts/Icon';
import { me } from '../state';
import { texts } from '../texts';
import { Body } from './Body';
import { begunComment, blankComment, commentDraft } from './drafts';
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

/** The comment that one has begun on a post that is no longer available. It stays until one discards it. */
export const StrandedComment = ({ on }: { on: string }) => {
  const writing = me.value && begunComment(on);
  if (!writing) return null;
  const { body, warning, visibility } = writing.value;
  const text = [warning, body].filter(Boolean).join('\n\n');
  const discard = () => {
    writing.value = { ...BLANK, visibility };
  };
  return (
    <article class="post draft">
      <Face {...me.value!} />
      <div class="said">
        <p class="how" role="status">
          <Icon name="warning" />
          {texts.value.commentStranded}
        </p>
        <Body text={text} />
        <div class="row">
          <button type="button" class="button" onClick={discard}>
            {texts.value.discard}
          </button>
          <CopyButton text={text} label={texts.value.copy} />
        </div>
      </div>
    </article>
  );
};
