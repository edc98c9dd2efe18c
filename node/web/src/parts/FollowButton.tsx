import { useEffect } from 'preact/hooks';
import { follow, following, unfollow } from '../following';
import { personOf } from '../people';
import { readRelation, relationOf } from '../people/relation';
import { me } from '../state';
import { texts } from '../texts';
import { Problem } from './Problem';
import { useWork } from './work';

type Props = { user: string; handle: string; onChange?: () => void };

/** Begins or ceases to follow a user, or to ask for it. */
export const FollowButton = ({ user, handle, onChange }: Props) => {
  const { isBusy, error, run } = useWork();
  const said = texts.value;
  const isFollowed = following.value?.includes(user);
  const relation = relationOf(user).value;
  // Only who decides about followers can have a request.
  const mayHaveRequest = isFollowed === false && personOf(user)?.is_locked !== false && user !== me.value?.user;
  useEffect(() => {
    // Without an answer it offers to ask, which changes nothing for who has asked.
    if (mayHaveRequest && !relation) readRelation(user).catch(() => {});
  }, [mayHaveRequest]);
  if (user === me.value?.user) return <span class="badge">{said.thisIsYou}</span>;
  if (!me.value) {
    return (
      <a class="button primary" href="/login" aria-label={said.followOf(handle)}>
        {said.follow}
      </a>
    );
  }
  // Not known yet whether one does.
  if (isFollowed === undefined) return null;
  const isRequested = !isFollowed && relation?.is_requested;
  const isOn = isFollowed || isRequested;
  const change = () =>
    run(async () => {
      await (isOn ? unfollow : follow)(user);
      onChange?.();
    });
  const [name, label] = isFollowed
    ? [said.unfollow, said.unfollowOf(handle)]
    : isRequested
      ? [said.requested, said.requestedOf(handle)]
      : [said.follow, said.followOf(handle)];
  return (
    <div class="follow">
      <button
        type="button"
        class={isOn ? 'button' : 'button primary'}
        aria-label={label}
        disabled={isBusy}
        onClick={change}
      >
        {name}
      </button>
      <Problem error={error.value} />
    </div>
  );
};
