import { useSignal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { later } from '../later';
import { ReportButton } from '../moderation/report';
import { useModal } from '../parts/Dialog';
import { Icon, type IconName } from '../parts/Icon';
import { texts } from '../texts';
import { type Picture as Attached, addressOf, isVideo } from './address';
import { isCalm } from './motion';
import { Picture } from './Picture';
import '../style/viewer.css';

const Player = later(async () => (await import('../videos/parts')).Player);

const SWIPE = 50; // Pixels that a finger moves aside.

type Props = { owner: string; pictures: readonly Attached[]; first: number; onClose: () => void };

/** Pictures and videos of a post, each as large as the window. Arrows and swipes lead to the next, Escape closes it. */
export const Viewer = ({ owner, pictures, first, onClose }: Props) => {
  const modal = useModal(onClose);
  const at = useSignal(first);
  const isMoving = useSignal(!isCalm.value);
  const touched = useRef(0);
  // Whoever has pressed a video wants to see it, but none that comes after it.
  const isFresh = useRef(true);
  // Rather than the first button, which few want to press.
  useLayoutEffect(() => modal.ref.current!.focus(), []);

  const said = texts.value;
  const picture = pictures[at.value]!;
  const { width, height, description, is_animated } = picture;
  const isFilm = isVideo(picture);
  const name = (isFilm ? said.videoOf : said.pictureOf)(at.value + 1, pictures.length);
  const go = (step: number) => {
    isFresh.current = false;
    at.value = Math.min(pictures.length - 1, Math.max(0, at.value + step));
  };
  const onKey = ({ key, defaultPrevented }: KeyboardEvent) => {
    if (defaultPrevented) return; // The player has used it.
    if (key === 'ArrowRight') go(1);
    if (key === 'ArrowLeft') go(-1);
  };
  return (
    <dialog
      {...modal}
      class="viewer"
      tabIndex={-1}
      aria-label={said.pictures}
      onKeyDown={onKey}
      onClick={({ target }) => {
        // Beside the picture.
        if ((target as Element).matches('figure')) onClose();
      }}
      onTouchStart={({ touches }) => {
        touched.current = touches[0]!.clientX;
      }}
      onTouchEnd={({ changedTouches, target }) => {
        if ((target as Element).closest('.controls')) return;
        const way = changedTouches[0]!.clientX - touched.current;
        // Two fingers enlarge the page.
        if (Math.abs(way) > SWIPE && (visualViewport?.scale ?? 1) === 1) go(way < 0 ? 1 : -1);
      }}
    >
      <div class="tools">
        <p role="status">{name}</p>
        {is_animated && (
          <Tool
            icon={isMoving.value ? 'pause' : 'play'}
            name={isMoving.value ? said.pauseMotion : said.playMotion}
            onClick={() => {
              isMoving.value = !isMoving.value;
            }}
          />
        )}
        {!isFilm && (
          <a class="plain" href={addressOf(owner, picture.file, 'original')} target="_blank" title={said.openOriginal}>
            <Icon name="enlarge" />
            <span class="unseen">{said.openOriginal}</span>
          </a>
        )}
        <ReportButton owner={owner} subject={{ file: { owner, file: picture.file } }} />
        <Tool icon="close" name={said.close} onClick={onClose} />
      </div>
      <figure>
        <div
          class="shown"
          style={{
            aspectRatio: `${width} / ${height}`,
            '--shape': String(width / height),
            maxWidth: isFilm ? 'none' : `${width}px`,
          }}
        >
          {isFilm ? (
            <Player
              key={picture.file}
              id={picture.file}
              name={description}
              durationMs={picture.duration_ms!}
              isWanted={isFresh.current}
            />
          ) : (
            <Picture
              key={picture.file}
              owner={owner}
              of={picture}
              sizes={`min(100vw, ${Math.round((100 * width) / height)}vh)`}
              name={name}
              isMoving={isMoving.value}
            />
          )}
        </div>
        {description && <figcaption dir="auto">{description}</figcaption>}
      </figure>
      {pictures.length > 1 && (
        <div class="steps">
          <Tool icon="previous" name={said.previousPicture} isOff={at.value === 0} onClick={() => go(-1)} />
          <Tool icon="next" name={said.nextPicture} isOff={at.value === pictures.length - 1} onClick={() => go(1)} />
        </div>
      )}
    </dialog>
  );
};

type ToolProps = { icon: IconName; name: string; isOff?: boolean; onClick: () => void };

// A button that is disabled would lose the focus at the last picture.
const Tool = ({ icon, name, isOff = false, onClick }: ToolProps) => (
  <button type="button" class="plain" aria-label={name} title={name} aria-disabled={isOff} onClick={onClick}>
    <Icon name={icon} />
  </button>
);
