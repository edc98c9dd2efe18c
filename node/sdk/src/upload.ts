// Resumable uploads, by tus 1.0.
import { isPassing, Refusal, retryAfterMs } from './errors.js';
import { pause } from './http.js';
import type { Roost } from './roost.js';
import type { CallOptions, TextStorage } from './types.js';

export type UploadOptions = Pick<CallOptions, 'onProgress'> & {
  /** By default the name of the `File`. */
  name?: string;
  /** Cancels the upload, and deletes what has arrived. */
  signal?: AbortSignal;
  /** Remembers unfinished uploads, so that the same `File` resumes in a later call or after a reload. */
  storage?: TextStorage;
};

/** Chunks shrink after a failure, so that a slow connection finishes one within its timeout. */
const [CHUNK_BYTES_MIN, CHUNK_BYTES_MAX] = [256 << 10, 8 << 20];
const CHUNK_TIMEOUT_MS = 60_000;
/** Between attempts. Each chunk that arrives begins them anew. */
const PAUSES_MS = [500, 1_000, 3_000, 5_000, 10_000, 20_000, 20_000];
/** The request was too slow, had another offset than the server, or met an earlier one. */
const RESUMABLE = [408, 409, 423];
const GONE = [403, 404, 410];
const TUS = { 'tus-resumable': '1.0.0' };

export async function upload(roost: Roost, file: Blob, options: UploadOptions) {
  const { signal, name = (file as File).name || 'file' } = options;
  // Nothing tells two blobs of one size apart.
  const storage = file instanceof File ? options.storage : undefined;
  const fingerprint = `roost upload ${file.size} ${(file as File).lastModified} ${name}`;
  let id = storage?.getItem(fingerprint);
  try {
    const offset = id ? await readOffset(roost, id, { signal }).catch(unlessGone) : null;
    if (!id || offset === null) id = await create(roost, file, name, signal);
    storage?.setItem(fingerprint, id);
    await sendFrom(roost, id, file, offset ?? 0, options);
    const stored = await roost.call('get', '/v2/me/files/{file}', { path: { file: id }, signal });
    storage?.removeItem(fingerprint);
    return stored;
  } catch (error) {
    if (id && signal?.aborted) {
      storage?.removeItem(fingerprint);
      // If this fails, the upload expires.
      roost.fetch('delete', `/files/tus/${id}`, { headers: TUS, key: null }).catch(() => {});
    }
    throw error;
  }
}

async function create(roost: Roost, file: Blob, name: string, signal: AbortSignal | undefined) {
  const metadata = `filename ${base64(name)},filetype ${base64(file.type || 'application/octet-stream')}`;
  const headers = { ...TUS, 'upload-length': String(file.size), 'upload-metadata': metadata };
  const created = await roost.fetch('post', '/files/tus', { headers, signal });
  return created.headers.get('location')!.split('/').at(-1)!;
}

async function sendFrom(roost: Roost, id: string, file: Blob, first: number, { signal, onProgress }: UploadOptions) {
  let [offset, failures, chunkBytes] = [first, 0, CHUNK_BYTES_MAX];
  while (offset < file.size) {
    try {
      if (failures) offset = await readOffset(roost, id, { signal, retry: false });
      if (offset === file.size) break;
      const body = file.slice(offset, offset + chunkBytes, 'application/offset+octet-stream');
      const response = await roost.fetch('patch', `/files/tus/${id}`, {
        body,
        headers: { ...TUS, 'upload-offset': String(offset) },
        key: null,
        retry: false,
        signal,
        timeoutMs: CHUNK_TIMEOUT_MS,
        onProgress: (part) => onProgress?.((offset + part * body.size) / file.size),
      });
      [offset, failures, chunkBytes] = [offsetOf(response), 0, Math.min(chunkBytes + CHUNK_BYTES_MIN, CHUNK_BYTES_MAX)];
    } catch (error) {
      const pauseMs = PAUSES_MS[failures++];
      if (!pauseMs || !(isPassing(error) || hasStatus(error, RESUMABLE))) throw error;
      chunkBytes = Math.max(chunkBytes >> 1, CHUNK_BYTES_MIN);
      await pause(Math.max(pauseMs, retryAfterMs(error)), signal);
    }
  }
  onProgress?.(1);
}

const readOffset = async (roost: Roost, id: string, options: CallOptions) =>
  offsetOf(await roost.fetch('head', `/files/tus/${id}`, { ...options, headers: TUS, key: null }));

function offsetOf({ headers }: Response) {
  const offset = headers.get('upload-offset');
  if (!offset) throw new TypeError('The response lacks the header Upload-Offset.');
  return Number(offset);
}

const hasStatus = (error: unknown, statuses: number[]) => error instanceof Refusal && statuses.includes(error.status);
const unlessGone = (error: unknown) => (hasStatus(error, GONE) ? null : Promise.reject(error));
const base64 = (text: string) => btoa(String.fromCharCode(...new TextEncoder().encode(text)));
