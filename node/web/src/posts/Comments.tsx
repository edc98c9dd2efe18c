import type { ComponentChildren } from 'preact';
import { useCallback, useEffect, useMemo, useRef } from 'preact/hooks';
import { Fresh } from '../parts/Fresh';
import { Ghosts } from '../parts/Ghosts';
import { LongList } from '../parts/LongList';
import { Problem } from '../parts/Problem';
import { handleOf } from '../people';
import { texts } from '../texts';
import { CommentBox, StrandedComment } from './CommentBox';
import { Unsent } from './Composer';
import { commentDraft, isBlank } from './drafts';
import { engagementOf } from './engagement';
import { isHidden, removed } from './lists';
import { PostCard } from './PostCard';
import { opensItself } from './rules';
import { type Branch, branchOf, type CommentList, type ThreadItem } from './thread';

/** Deeper answers are not indented further: a phone has no room for it. */
const INDENTED_DEPTH_MAX = 3;

const keyOf = (item: ThreadItem) => item.post;

/** A post of a thread, or the gap of one that is deleted or not for the reader. */
export const InThread = ({ item, onComment }: { item: ThreadItem; onComment?: () => void }) => {
  if (item.card && !isHidden(item.card)) return <PostCard post={item.card} onComment={onComment} />;
  const handle = handleOf(item.author);
  const text = texts.value.postUnavailable;
  return <article class="gap">{handle ? <a href={`/u/${handle}/${item.post}`}>{text}</a> : text}</article>;
};

type People = { people: () => readonly string[] };
type Props = People & { list: CommentList; branch: Branch; empty: ComponentChildren };

/** The comments on a post, newest first, each with its answers. `empty`: what to show when there are none. */
export const Comments = ({ list, branch, people, empty }: Props) => {
  const { newComments, comments } = texts.value;
  const listed = list.items.value;
  const items = useMemo(() => branch.merge(listed).reverse(), [listed, branch.sent.value, removed.value]);
  const row = useCallback((item: ThreadItem) => <Comment item={item} depth={1} people={people} />, [people]);
  const isLoading = list.isLoading.value;
  return (
    <>
      <Fresh list={list} text={newComments} />
      <LongList items={items} keyOf={keyOf} role="list" label={comments} onEnd={list.more} heights={list.heights}>
        {row}
      </LongList>
      <Problem error={list.problem.value} onRetry={list.retry} />
      {!items.length && isLoading && <Ghosts count={2} />}
      {!items.length && !list.fresh.value.length && !isLoading && list.isWhole && empty}
    </>
  );
};

type CommentProps = People & { item: ThreadItem; depth: number };

const Comment = ({ item, depth, people }: CommentProps) => {
  const { isAnswering } = branchOf(item);
  const element = useRef<HTMLDivElement>(null);
  // A form that scrolls back into sight does not take the focus again.
  const isClicked = useRef(false);
  useEffect(() => {
    if (item.card && !isBlank(commentDraft(item.card).peek())) isAnswering.value = true;
  }, []);
  const toggle = () => {
    isClicked.current = true;
    isAnswering.value = !isAnswering.value;
  };
  const close = () => {
    isAnswering.value = false;
    element.current?.querySelector<HTMLElement>('.comment')?.focus();
  };
  return (
    <div class="branch" ref={element}>
      <InThread item={item} onComment={toggle} />
      {isAnswering.value && item.card && (
        <CommentBox of={item.card} people={people} isOpen={isClicked.current} onSent={close} />
      )}
      {!item.card && <StrandedComment on={item.post} />}
      <Unsent on={item.post} />
      <Answers item={item} depth={depth} people={people} />
    </div>
  );
};

/** The answers to a comment, oldest first. */
const Answers = ({ item, depth, people }: CommentProps) => {
  const branch = branchOf(item);
  const { answers, isOpened } = branch;
  const items = branch.merge(answers.items.value);
  // A gap is listed only because it has answers.
  const count = item.card ? (engagementOf(item.post).value?.comments ?? 0) : 1;
  const isOpen = count > 0 && (isOpened.value || opensItself(depth, count));
  useEffect(() => {
    if (isOpen && !answers.items.value.length) void answers.more();
  }, [isOpen, answers]);
  const isLoading = answers.isLoading.value;
  const hasMore = isOpen ? !answers.isWhole && answers.items.value.length > 0 : count > items.length;
  const showMore = () => {
    isOpened.value = true;
    void answers.more();
  };
  return (
    <div class={depth <= INDENTED_DEPTH_MAX ? 'replies indented' : 'replies'}>
      {items.map((it) => (
        <Comment key={it.post} item={it} depth={depth + 1} people={people} />
      ))}
      {hasMore && (
        <button type="button" class="plain more" aria-busy={isOpen && isLoading} onClick={showMore}>
          {texts.value.moreAnswers}
        </button>
      )}
      {answers.problem.value !== null && <Problem error={answers.problem.value} onRetry={answers.retry} />}
    </div>
  );
};
