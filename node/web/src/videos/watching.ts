// Tells the server that a video is watched, and where one is in it: one goes on from there, on any device.
import type { Post } from 'roost-sdk';
import { call } from '../api/client';
import { noteView } from '../posts/views';
import { me } from '../state';
import { positionFor } from './time';

const NOTE_EVERY_MS = 10_000;
const SEEN_AFTER = 5; // Seconds of playing, not of the video.
const STEP_MAX = 1; // More between two events is a jump. Browsers tell the time four times a second.

/** Watches an element until the returned function is called. Watch time is reported for videos of a `post`. */
export function noteWatching(element: HTMLVideoElement, video: string, post: Post | null) {
  const path = { video };
  let [played, last] = [0, element.currentTime];
  let [noted, notedAt] = [last, Date.now()];
  let isSeen = false;
  let reported = 0;

  const note = () => {
    // Before it plays, and while it is loaded anew, it is not where the user is.
    if (!me.value || !played || !element.duration || element.currentTime === noted) return;
    [noted, notedAt] = [element.currentTime, Date.now()];
    const position_ms = positionFor(element.currentTime, element.duration);
    // When it is lost, the next one comes soon. Sent again, it might overtake that.
    call('put', '/v2/videos/{video}/position', { path, body: { position_ms }, retry: false }).catch(() => {});
  };
  const report = () => {
    // A short video is watched when it has ended.
    if (!post || played === reported || !(isSeen || element.ended)) return;
    noteView({ author: post.author, post: post.post, video, watched_ms: Math.round((played - reported) * 1_000) });
    reported = played;
  };
  const onTime = () => {
    const step = element.currentTime - last;
    last = element.currentTime;
    if (step > 0 && step < STEP_MAX * element.playbackRate) played += step / element.playbackRate;
    if (played >= SEEN_AFTER && !isSeen) {
      isSeen = true;
      call('post', '/v2/videos/{video}/views', { path }).catch(() => {});
    }
    if (!element.paused && Date.now() - notedAt >= NOTE_EVERY_MS) note();
  };
  element.addEventListener('timeupdate', onTime);
  element.addEventListener('pause', note);
  element.addEventListener('ended', report);
  addEventListener('pagehide', note);
  document.addEventListener('visibilitychange', report);
  return () => {
    note();
    report();
    element.removeEventListener('timeupdate', onTime);
    element.removeEventListener('pause', note);
    element.removeEventListener('ended', report);
    removeEventListener('pagehide', note);
    document.removeEventListener('visibilitychange', report);
  };
}
