// Waits for an uploaded video.
import { isPassing, Refusal } from 'roost-sdk';
import type { FileView, Stage } from '../pictures/upload';
import { isUnderWay, readVideo } from './known';

const ASK_EVERY_MS = 1_000;
// The video begins a moment after its file is ready.
const BEGINS_WITHIN_MS = 30_000;

/** Waits until the server knows what a video has: it can be posted then, and is processed further. */
export async function probed({ file, description = null }: FileView, stop: AbortSignal): Promise<Stage> {
  const since = Date.now();
  while (!stop.aborted) {
    const video = await readVideo(file).catch((error) => {
      if (!isPassing(error)) throw error;
      return null;
    });
    if (video === 'gone') {
      if (Date.now() - since > BEGINS_WITHIN_MS) throw new Refusal(404, 'file_unknown', 'There is no video.', 'none');
    } else if (video?.source) {
      const { width, height, duration_ms } = video.source;
      const picture = { file, width, height, duration_ms, description, blurhash: '', is_animated: false };
      return { is: 'ready', picture };
    } else if (video && !isUnderWay(video)) {
      return { is: 'refused', fault: 'video', reason: video.reason };
    }
    await new Promise((resolve) => setTimeout(resolve, ASK_EVERY_MS));
  }
  return { is: 'processing' };
}
