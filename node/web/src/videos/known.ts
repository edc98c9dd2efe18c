// Videos as far as they were shown, and how far they are as long as something is made of them.
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { Refusal } from 'roost-sdk';
import { call, follow } from '../api/client';
import { Known } from '../posts/known';
import { endsSoon } from './address';
import type { Video, VideoNews } from './types';

/** A video, or that it was deleted. */
export type Found = Video | 'gone';

const known = new Known<Found>();
export const videoOf = (id: string) => known.of(id);

/** Whether something is still being made of it. */
export const isUnderWay = ({ state }: Pick<Video, 'state'>) => state === 'waiting' || state === 'processing';

/** Reads a video anew, with an address that is valid for long. */
export async function readVideo(id: string): Promise<Found> {
  const found = await call('get', '/v2/videos/{video}', { path: { video: id } }).catch((error) => {
    if (error instanceof Refusal && error.code === 'video_unknown') return 'gone' as const;
    throw error;
  });
  videoOf(id).value = found;
  return found;
}

/** There is nothing to load any more. */
export class Gone extends Error {}

/** Where the parts of a video are: a folder. It is read anew when it ends soon. */
export async function currentAddress(id: string) {
  const found = videoOf(id).value;
  return found && found !== 'gone' && !endsSoon(found.until) ? addressOf(found) : newAddress(id);
}

/** The same after the server has refused the one before. */
export const newAddress = async (id: string) => addressOf(await readVideo(id));

function addressOf(found: Found) {
  if (found === 'gone' || !found.address) throw new Gone('The video cannot be watched any more.');
  return found.address;
}

const followVideo = (id: string, onProblem: (error: unknown) => void) => {
  const read = () => void readVideo(id).catch(onProblem);
  return follow(`video:${id}`, {
    onNews: (news) => {
      const video = videoOf(id);
      if (!video.value || video.value === 'gone') return;
      if (isSame(video.value, news)) video.value = { ...video.value, ...news };
      else read();
    },
    onGap: read,
  });
};

/** Whether only numbers have changed. Otherwise there may be an address now, or a reason. */
const isSame = (video: Video, { state, is_playable }: VideoNews) =>
  video.state === state && video.is_playable === is_playable;

/** A video as it is now: `null` until it was read. */
export function useVideo(id: string) {
  const video = videoOf(id).value;
  const error = useSignal<unknown>(null);
  const read = () => {
    error.value = null;
    readVideo(id).catch(onProblem);
  };
  const onProblem = (reason: unknown) => {
    error.value = reason;
  };
  const isMoving = video !== null && video !== 'gone' && isUnderWay(video);
  useEffect(() => {
    // A video begins a moment after its file is there, so it may not be gone.
    if (!video || video === 'gone') read();
  }, [id]);
  useEffect(() => (isMoving ? followVideo(id, onProblem) : undefined), [id, isMoving]);
  return { video, error: error.value, read };
}
