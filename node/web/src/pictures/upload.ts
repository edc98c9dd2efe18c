// Pictures and videos on their way to the server: sent, then processed there, then ready for a post or a profile.
import { type Signal, signal } from '@preact/signals';
import { isPassing, newKey, type Schemas } from 'roost-sdk';
import { call, roost } from '../api/client';
import { me } from '../state';
import { addressOf, isVideo, type Picture } from './address';
import { firstFrame, isCalm } from './motion';

export type FileView = Schemas['FileView'];

/** Pictures that every browser shows. */
const SHOWN_TYPES = ['image/jpeg', 'image/png', 'image/webp', 'image/gif'];
/** The server reads these as well. They go by name, since some systems do not know their types. */
const PICTURE_ENDINGS = ['.avif', '.bmp', '.heic', '.heif', '.tif', '.tiff'];
export const PICTURE_TYPES = [...SHOWN_TYPES, ...PICTURE_ENDINGS];
const isPictureFile = ({ type, name }: File) =>
  SHOWN_TYPES.includes(type) || PICTURE_ENDINGS.some((it) => name.toLowerCase().endsWith(it));
const MOVING_TYPES = ['image/gif', 'image/webp'];
const PICTURE_BYTES_MAX = 100_000_000;
const VIDEO_BYTES_MAX = 1_000_000_000;
// Some systems do not know these types.
const VIDEO_NAMES = /\.(mkv|m2ts|mts|ts)$/i;

/** What one may add somewhere. */
export type Wanted = 'pictures' | 'pictures and videos' | 'files';
/** Why a file cannot be shown, whatever one tries. */
export type Fault =
  'no_picture' | 'no_media' | 'picture_size' | 'video_size' | 'video' | Exclude<FileView['state'], 'waiting' | 'ready'>;

export type Stage =
  | { is: 'sending' }
  | { is: 'processing' }
  | { is: 'ready'; picture: Picture }
  | { is: 'stored'; file: string; name: string; bytes: number }
  | { is: 'failed'; error: unknown }
  | { is: 'refused'; fault: Fault; reason?: string | null | undefined };

/** A picture or a video that one adds. */
export class Upload {
  /** Tells it from others. */
  readonly key = newKey();
  readonly stage: Signal<Stage>;
  /** How much of it has been sent: 0 to 1. */
  readonly part = signal(0);
  readonly description: Signal<string>;
  readonly isVideo: boolean;
  private readonly stop = new AbortController();
  private file: string | null = null;

  private constructor(
    private readonly address: string,
    private readonly source: File | null,
    private readonly wanted: Wanted,
    ready: Picture | null,
  ) {
    this.isVideo = source ? isVideoFile(source) : ready !== null && isVideo(ready);
    this.stage = signal(ready ? { is: 'ready', picture: ready } : { is: 'sending' });
    this.description = signal(ready?.description ?? '');
  }

  /** Begins to send a file. */
  static of(file: File, wanted: Wanted) {
    const upload = new Upload(URL.createObjectURL(file), file, wanted, null);
    void upload.send();
    return upload;
  }

  /** One that the server has had since an earlier post was written. */
  static again(owner: string, picture: Picture) {
    return new Upload(addressOf(owner, picture.file, 'small'), null, 'pictures and videos', picture);
  }

  /** A file of a saved draft that is neither a picture nor a video. */
  static stored(stage: Extract<Stage, { is: 'stored' }>) {
    const upload = new Upload('', new File([], stage.name), 'files', null);
    upload.stage.value = stage;
    return upload;
  }

  /** Where the browser finds it. Nothing yet, if it may move and one does not want that. */
  get preview(): string | undefined {
    const stage = this.stage.value;
    // The server has no small pictures of videos.
    if (this.isVideo) return this.source ? this.address : undefined;
    if (this.source && !SHOWN_TYPES.includes(this.source.type))
      return stage.is === 'ready' ? addressOf(me.value!.user, stage.picture.file, 'small') : undefined;
    if (!isCalm.value) return this.address;
    if (stage.is !== 'ready') return MOVING_TYPES.includes(this.source?.type ?? '') ? undefined : this.address;
    const { file, is_animated } = stage.picture;
    return is_animated ? (firstFrame(addressOf(me.value!.user, file, 'small')).value ?? undefined) : this.address;
  }

  /** The name of a file that is neither a picture nor a video. */
  get otherName() {
    const { source, wanted, isVideo } = this;
    return wanted === 'files' && source && !isVideo && !isPictureFile(source) ? source.name : null;
  }

  /** The picture with its description, once it can be shown. */
  get ready(): Picture | null {
    const stage = this.stage.value;
    return stage.is === 'ready' ? { ...stage.picture, description: this.description.value.trim() || null } : null;
  }

  /** Sends it, or sends it again after a failure. */
  readonly send = async () => {
    const { source } = this;
    if (!source) return;
    const fault = faultOf(source, this.wanted);
    if (fault) {
      this.stage.value = { is: 'refused', fault };
      return;
    }
    this.part.value = 0;
    this.stage.value = { is: 'sending' };
    try {
      const stop = this.stop.signal;
      const onProgress = (part: number) => {
        this.part.value = part;
      };
      const [name, options] = [source.name || (this.isVideo ? 'video' : 'picture'), { onProgress, signal: stop }];
      // Videos are large: their uploads resume, also after the page was closed.
      const sent = this.isVideo
        ? await roost.upload(source, { ...options, name, storage: localStorage })
        : await roost
            .fetch('post', '/files/upload', { ...options, query: { name }, body: source, key: null, retry: false })
            .then((it): Promise<FileView> => it.json());
      this.file = sent.file;
      this.stage.value = { is: 'processing' };
      const file = await processed(sent, stop);
      this.stage.value = file.is_video ? await (await videos()).probed(file, stop) : stageOf(file, this.wanted);
    } catch (error) {
      this.stage.value = { is: 'failed', error };
    }
  };

  /** Takes back what nothing shows: the server deletes it. */
  remove() {
    this.stop.abort();
    this.close();
    if (this.file) call('delete', '/v2/me/files/{file}', { path: { file: this.file } }).catch(() => {});
  }

  /** Frees the memory of the preview. */
  close() {
    if (this.source) URL.revokeObjectURL(this.address);
  }
}

// Loaded with the first video that one adds.
const videos = () => import('../videos/send');

const isVideoFile = ({ type, name }: File) => type.startsWith('video/') || VIDEO_NAMES.test(name);
const kindFault = (wanted: Wanted): Fault => (wanted === 'pictures' ? 'no_picture' : 'no_media');

function faultOf(file: File, wanted: Wanted): Fault | null {
  if (isVideoFile(file) && wanted !== 'pictures') return file.size > VIDEO_BYTES_MAX ? 'video_size' : null;
  if (!isPictureFile(file)) return wanted === 'files' ? null : kindFault(wanted);
  return file.size > PICTURE_BYTES_MAX ? 'picture_size' : null;
}

function stageOf({ file, name, bytes, state, reason, picture, description = null }: FileView, wanted: Wanted): Stage {
  if (state !== 'ready' && state !== 'waiting') return { is: 'refused', fault: state, reason };
  if (!picture)
    return wanted === 'files' ? { is: 'stored', file, name, bytes } : { is: 'refused', fault: kindFault(wanted) };
  const { width, height, blurhash, is_animated } = picture;
  return { is: 'ready', picture: { file, width, height, blurhash, is_animated, description } };
}

// Milliseconds until one asks again: a small picture takes less than a second, a long animation some.
const [PAUSE, LONGER, PAUSE_MAX] = [200, 1.5, 5_000];

/** Waits until the server has processed a file. */
export async function processed(file: FileView, stop: AbortSignal): Promise<FileView> {
  let view = file;
  for (let pause = PAUSE; view.state === 'waiting' && !stop.aborted; pause = Math.min(pause * LONGER, PAUSE_MAX)) {
    await new Promise((resolve) => setTimeout(resolve, pause));
    try {
      view = await call('get', '/v2/me/files/{file}', { path: { file: file.file } });
    } catch (error) {
      if (!isPassing(error)) throw error;
    }
  }
  return view;
}
