import { type Signal, signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { place } from '../address';
import { Toast } from '../parts/Toast';
import { me } from '../state';
import { texts } from '../texts';
import { addressOf } from './address';
import { sent } from './lists';

const SHOWN_FOR = 6_000;

type Action = { text: string; run: () => void };
const announced = signal<{ text: string; action: Action | undefined } | null>(null);

// A notice and its action are not for the next account.
me.subscribe(() => {
  announced.value = null;
});

/** Shows the outcome of an action for a moment, also when its post has left the page. */
export function announce(text: string, action?: Action) {
  announced.value = { text, action };
}

/** The value of a signal, which is cleared after a moment. */
function useBriefly<Value>(shown: Signal<Value | null>) {
  useEffect(() => {
    const end = setTimeout(() => {
      shown.value = null;
    }, SHOWN_FOR);
    return () => clearTimeout(end);
  }, [shown.value]);
  return shown.value;
}

/** Shows what is announced, and that a post was sent, where it does not appear by itself. */
export const Sent = () => {
  const post = useBriefly(sent);
  const notice = useBriefly(announced);
  const { path } = place.value;
  const isSeen = path === '/' && !post?.isApart && scrollY < innerHeight / 2;
  const act = () => {
    announced.value = null;
    notice?.action?.run();
  };
  return (
    <Toast>
      {notice && (
        <p>
          {notice.text}
          {notice.action && (
            <button type="button" onClick={act}>
              {notice.action.text}
            </button>
          )}
        </p>
      )}
      {post && !isSeen && path !== addressOf(post) && (
        <p>
          {texts.value.posted}
          <a href={addressOf(post)}>{texts.value.seePost}</a>
        </p>
      )}
    </Toast>
  );
};
