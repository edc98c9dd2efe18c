// Tells the server that a video is watched, and where one is in it: one goes on from there, on any device.
import { call } from '../api/client';
import { me } from '../state';
import { positionFor } from './time';

const NOTE_EVERY_MS = 10_000;
const SEEN_AFTER = 5; // Seconds of playing, not of the video.
const STEP_MAX = 1; // More between two events is a jump. Browsers tell the time four times a second.

/** Watches an element until the returned function is called. */
export function noteWatching(element: HTMLVideoElement, video: string) {
  const path = { video };
  let [played, last] = [0, element.currentTime];
  let [noted, notedAt] = [last, Date.now()];
  let isSeen = false;

  const note = () => {
    // Before it plays, and while it is loaded anew, it is not where the user is.
    if (!me.value || !played || !element.duration || element.currentTime === noted) return;
    [noted, notedAt] = [element.currentTime, Date.now()];
    const position_ms = positionFor(element.currentTime, element.duration);
    // When it is lost, the next one comes soon. Sent again, it might overtake that.
    call('put', '/v1/videos/{video}/position', { path, body: { position_ms }, isPatient: false }).catch(() => {});
  };
  const onTime = () => {
    const step = element.currentTime - last;
    last = element.currentTime;
    if (step > 0 && step < STEP_MAX * element.playbackRate) played += step / element.playbackRate;
    if (played >= SEEN_AFTER && !isSeen) {
      isSeen = true;
      call('post', '/v1/videos/{video}/views', { path }).catch(() => {});
    }
    if (!element.paused && Date.now() - notedAt >= NOTE_EVERY_MS) note();
  };
  element.addEventListener('timeupdate', onTime);
  element.addEventListener('pause', note);
  addEventListener('pagehide', note);
  return () => {
    note();
    element.removeEventListener('timeupdate', onTime);
    element.removeEventListener('pause', note);
    removeEventListener('pagehide', note);
  };
}
