import { Icon } from '../parts/Icon';
import { addressOf } from '../pictures/address';
import { Pictures } from '../pictures/Pictures';
import { size } from '../texts';
import { useVideo } from '../videos/known';
import type { Attachment } from './types';

/** The files of a message. Those that are neither pictures nor videos are downloaded. */
export const Attachments = ({ owner, files }: { owner: string; files: readonly Attachment[] }) => {
  const pictures = files.flatMap(({ file, picture, description = null }) =>
    picture ? [{ ...picture, file, description }] : [],
  );
  return (
    <div class="attachments">
      {pictures.length > 0 && <Pictures owner={owner} pictures={pictures} />}
      {files
        .filter((it) => !it.picture)
        .map((it) =>
          it.is_video ? (
            <Video key={it.file} owner={owner} of={it} />
          ) : (
            <a key={it.file} class="plain" href={addressOf(owner, it.file, 'original')} download={it.name}>
              <Icon name="download" />
              <bdi>{it.name}</bdi> {size(it.bytes)}
            </a>
          ),
        )}
    </div>
  );
};

/** The room of a video is fixed: a message does not tell its shape. */
const SHAPE = { width: 16, height: 9, blurhash: '', is_animated: false };

const Video = ({ owner, of: { file, description = null } }: { owner: string; of: Attachment }) => {
  const { video } = useVideo(file);
  const duration_ms = (video !== 'gone' && video?.source?.duration_ms) || 0;
  return <Pictures owner={owner} pictures={[{ ...SHAPE, file, description, duration_ms }]} />;
};
