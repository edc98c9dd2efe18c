// A <video> element and the stream that it shows, from the click on its poster until it leaves the page.
import { type Signal, useSignal } from '@preact/signals';
import type { RefObject } from 'preact';
import { useContext, useEffect, useRef } from 'preact/hooks';
import { ShownPost } from '../posts/views';
import { Gone, readVideo } from './known';
import { EVENTS, habits, learn, play, type State, stateOf } from './media';
import { openStream, type Stream } from './stream';
import { noteWatching } from './watching';

// Whoever starts a video does not want to hear the one before.
let heard: HTMLVideoElement | null = null;

export type Shown = {
  element: RefObject<HTMLVideoElement | null>;
  /** What it does; `null` until it is begun. */
  state: Signal<State | null>;
  stream: Signal<Stream | null>;
  error: Signal<unknown>;
  /** Whether the user has pressed Play, or has to be asked first. */
  isWanted: Signal<boolean>;
  start: () => void;
};

/** Plays a video once it is wanted and can be watched. */
export function usePlayer(id: string, isPlayable: boolean, duration: number): Shown {
  const element = useRef<HTMLVideoElement>(null);
  const post = useContext(ShownPost);
  const [state, stream] = [useSignal<State | null>(null), useSignal<Stream | null>(null)];
  const [error, isWanted] = [useSignal<unknown>(null), useSignal(false)];

  const start = () => {
    [error.value, isWanted.value] = [null, true];
    // Some browsers play only what was told so by a click itself, and the stream comes later.
    play(element.current!);
  };

  const isOpen = isWanted.value && isPlayable;
  useEffect(() => {
    if (!isOpen) return;
    const video = element.current!;
    const stop = new AbortController();
    const fail = (reason: unknown) => {
      if (stop.signal.aborted) return;
      video.pause();
      // That it is gone is seen in what is known of the video.
      [error.value, isWanted.value] = [reason instanceof Gone ? null : reason, false];
    };
    begin(id, video, fail, stop.signal).then((opened) => {
      if (stop.signal.aborted) opened?.end();
      else stream.value = opened;
    }, fail);
    const endWatching = watch(video, duration, state);
    const endNotes = noteWatching(video, id, post);
    return () => {
      endNotes();
      endWatching();
      stop.abort();
      stream.value?.end();
      [stream.value, state.value] = [null, null];
    };
  }, [id, isOpen]);
  return { element, state, stream, error, isWanted, start };
}

async function begin(id: string, element: HTMLVideoElement, onFailure: (error: unknown) => void, stop: AbortSignal) {
  // The user may have watched it on another device since it was read.
  const video = await readVideo(id);
  if (stop.aborted || video === 'gone') return null;
  return openStream({ element, id, from: video.position_ms / 1_000, onFailure });
}

/** Keeps the state up to date, and learns how loud and fast one wants it, until the returned function is called. */
function watch(element: HTMLVideoElement, duration: number, state: Signal<State | null>) {
  const { volume, isMuted, speed } = habits.value;
  Object.assign(element, { volume, muted: isMuted, defaultPlaybackRate: speed, playbackRate: speed });
  const update = ({ type }: { type: string }) => {
    state.value = stateOf(element, duration);
    if (type === 'volumechange') learn({ volume: element.volume, isMuted: element.muted });
    if (type === 'ratechange') learn({ speed: element.playbackRate });
    if (type !== 'play') return;
    if (heard !== element) heard?.pause();
    heard = element;
  };
  for (const it of EVENTS) element.addEventListener(it, update);
  update({ type: element.paused ? 'pause' : 'play' });
  return () => {
    for (const it of EVENTS) element.removeEventListener(it, update);
    if (heard === element) heard = null;
  };
}
