import { addressOf } from '../pictures/address';
import { Pictures } from '../pictures/Pictures';
import { useVideo } from '../videos/known';
import { texts } from './texts';
import type { Content } from './types';

/** The texts and files of a subject. Files that are taken down are served only as evidence. */
export const Shown = ({ content, caption }: { content: Content; caption?: string }) => {
  const { other_texts = [], custom, files, is_taken_down } = content;
  const all = [...content.texts, ...other_texts, ...(custom ? [JSON.stringify(custom, null, 1)] : [])];
  if (!all.length && !files.length) return null;
  return (
    <figure>
      {caption && <figcaption class="faint">{caption}</figcaption>}
      <blockquote>
        {[...new Set(all)].map((text) => (
          <p key={text} dir="auto">
            {text}
          </p>
        ))}
        {!is_taken_down &&
          files.map(({ owner, file, is_picture }) =>
            is_picture ? (
              <a key={file} href={addressOf(owner, file, 'large')} target="_blank">
                <img src={addressOf(owner, file, 'small')} alt={texts.value.openFile} />
              </a>
            ) : (
              <OtherFile key={file} owner={owner} file={file} />
            ),
          )}
      </blockquote>
    </figure>
  );
};

/** A video is played, since only its owner gets the original. Other files are downloaded. */
const OtherFile = ({ owner, file }: { owner: string; file: string }) => {
  const { video } = useVideo(file);
  if (!video) return null;
  if (video !== 'gone' && video.source) {
    const { width, height, duration_ms } = video.source;
    const shown = { file, width, height, duration_ms, blurhash: '', is_animated: false, description: null };
    return <Pictures owner={owner} pictures={[shown]} />;
  }
  return (
    <a href={addressOf(owner, file, 'original')} target="_blank">
      {texts.value.openFile}
    </a>
  );
};
