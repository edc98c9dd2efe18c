// Reports the posts that the user has seen, and for how long their videos played.
import { createContext } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { Post, Schemas } from 'roost-sdk';
import { call } from '../api/client';
import { me } from '../state';

type View = Schemas['ReportedView'];

const SEEN_AFTER_MS = 2_000;
const SEND_AFTER_MS = 3_000;
const VIEWS_MAX = 100;

/** The post whose attachments are shown. */
export const ShownPost = createContext<Post | null>(null);

let waiting: { viewer: string; view: View }[] = [];
/** Viewer and post of each view of this tab. */
const reported = new Set<string>();

/** Sends the views that wait. Lost ones are not sent again: they might count twice. */
export async function sendViews() {
  const views = waiting.filter((it) => it.viewer === me.value?.user).map((it) => it.view);
  waiting = [];
  if (views.length)
    await call('post', '/v2/me/views', { body: { views }, key: null, keepalive: true, retry: false }).catch(() => {});
}
document.addEventListener('visibilitychange', sendViews);

/** Reports a view soon, together with others. */
export function noteView(view: View) {
  if (!me.value) return;
  const count = waiting.push({ viewer: me.value.user, view });
  if (count === VIEWS_MAX || document.hidden) void sendViews();
  else if (count === 1) setTimeout(sendViews, SEND_AFTER_MS);
}

/** The ref for the element of a post. The post counts as seen after two seconds in the window, away from its edges. */
export function useSeen({ author, post }: Post) {
  const element = useRef<HTMLElement>(null);
  const viewer = me.value?.user;
  useEffect(() => {
    const key = `${viewer} ${post}`;
    if (!viewer || viewer === author || reported.has(key)) return;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const note = () => {
      if (document.hidden) timer = setTimeout(note, SEEN_AFTER_MS);
      if (document.hidden || reported.has(key)) return;
      reported.add(key);
      noteView({ author, post });
    };
    const onChange = (changes: IntersectionObserverEntry[]) => {
      clearTimeout(timer);
      if (changes.at(-1)!.isIntersecting) timer = setTimeout(note, SEEN_AFTER_MS);
    };
    const observer = new IntersectionObserver(onChange, { rootMargin: '-15% 0px' });
    observer.observe(element.current!);
    return () => {
      clearTimeout(timer);
      observer.disconnect();
    };
  }, [viewer, post]);
  return element;
}
