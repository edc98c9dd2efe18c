import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { later } from '../later';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import type { FileView } from '../pictures/upload';
import { Poster } from '../videos/Cover';
import { isUnderWay, readVideo, useVideo } from '../videos/known';
import { texts } from '../videos/texts';
import type { Video } from '../videos/types';
import { VideoProgress } from '../videos/VideoProgress';
import { FileText } from './FileText';

const Viewer = later(async () => (await import('../pictures/Viewer')).Viewer);

/** A video of one's own: how far it is, and what one can do about that. It opens as large as the window. */
export const VideoFile = ({ file }: { file: FileView }) => {
  const { video } = useVideo(file.file);
  const isOpen = useSignal(false);
  const found = video === 'gone' ? null : video;
  const { source } = found ?? {};
  return (
    <div class="own-video">
      <button
        type="button"
        disabled={!source}
        aria-label={texts.value.watch(file.name)}
        onClick={() => {
          isOpen.value = true;
        }}
      >
        <span class="still">
          <Icon name="video" />
          {found && <Poster video={found} />}
        </span>
        <FileText file={file} />
      </button>
      {!!found?.views && <small>{texts.value.views(found.views)}</small>}
      <VideoProgress id={file.file} />
      {found && <Changes name={file.name} video={found} />}
      {isOpen.value && source && (
        <Viewer
          owner={file.owner}
          pictures={[
            { ...source, file: file.file, description: file.description ?? null, blurhash: '', is_animated: false },
          ]}
          first={0}
          onClose={() => {
            isOpen.value = false;
          }}
        />
      )}
    </div>
  );
};

/** Stops the processing, or begins again with what is missing. */
const Changes = ({ name, video: { video, state } }: { name: string; video: Video }) => {
  const { isBusy, error, run } = useWork();
  const { cancel, cancelOf, retry, retryOf } = texts.value;
  if (state === 'ready') return null;
  const path = { video };
  const isRunning = isUnderWay({ state });
  const change = () =>
    run(async () => {
      if (isRunning) await call('post', '/v2/videos/{video}/cancel', { path });
      else await call('post', '/v2/videos/{video}/retry', { path, body: {} });
      await readVideo(video);
    });
  return (
    <>
      <button
        type="button"
        class="button"
        disabled={isBusy.value}
        aria-label={isRunning ? cancelOf(name) : retryOf(name)}
        onClick={change}
      >
        {isRunning ? cancel : retry}
      </button>
      <Problem error={error.value} />
    </>
  );
};
