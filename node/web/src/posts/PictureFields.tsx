import { type Signal, useSignal } from '@preact/signals';
import { useRef } from 'preact/hooks';
import { later } from '../later';
import { Icon } from '../parts/Icon';
import { Progress } from '../pictures/Progress';
import { Upload, type Wanted } from '../pictures/upload';
import { texts } from '../texts';

export const PICTURES_MAX = 4;
const DESCRIPTION_MAX = 1_500;

const VideoProgress = later(async () => (await import('../videos/parts')).VideoProgress);

/** Takes pictures and videos that are dropped on a form, or pasted into it. `hasMore`: some were too many. */
export function usePictures<Written extends { pictures: readonly Upload[] }>(
  writing: Signal<Written>,
  wanted: Wanted = 'pictures and videos',
) {
  const isOver = useSignal(false);
  const hasMore = useSignal(false);
  const add = (files: readonly File[]) => {
    const { pictures } = writing.value;
    const taken = files.slice(0, PICTURES_MAX - pictures.length);
    hasMore.value = taken.length < files.length;
    const uploads = taken.map((it) => Upload.of(it, wanted));
    if (taken.length) writing.value = { ...writing.value, pictures: [...pictures, ...uploads] };
  };
  const hasFiles = ({ dataTransfer }: DragEvent) => dataTransfer?.types.includes('Files') ?? false;
  const handlers = {
    onDragOver: (event: DragEvent) => {
      if (!hasFiles(event)) return;
      event.preventDefault();
      isOver.value = true;
    },
    onDragLeave: ({ currentTarget, relatedTarget }: DragEvent) => {
      if (!(currentTarget as Element).contains(relatedTarget as Node | null)) isOver.value = false;
    },
    onDrop: (event: DragEvent) => {
      if (!hasFiles(event)) return;
      event.preventDefault();
      isOver.value = false;
      add([...event.dataTransfer!.files]);
    },
    onPaste: (event: ClipboardEvent) => {
      const { files, types } = event.clipboardData!;
      // Office programs copy a text as a picture, too.
      if (!files.length || types.includes('text/plain')) return;
      event.preventDefault();
      add([...files]);
    },
  };
  const isFull = writing.value.pictures.length === PICTURES_MAX;
  return { isOver: isOver.value, hasMore: hasMore.value && isFull, add, handlers };
}

type FieldsProps = { pictures: readonly Upload[]; onChange: (pictures: readonly Upload[]) => void };

/** The pictures and videos of a new post or message, and what they show. */
export const PictureFields = ({ pictures, onChange }: FieldsProps) => {
  const list = useRef<HTMLUListElement>(null);
  const remove = (upload: Upload) => {
    upload.remove();
    onChange(pictures.filter((it) => it !== upload));
    // The button that was pressed is gone.
    list.current?.closest('form')?.querySelector('textarea')?.focus();
  };
  return (
    <ul ref={list} class="attaching" aria-label={texts.value.pictures}>
      {pictures.map((it, at) => (
        <Row key={it.key} upload={it} number={at + 1} onRemove={() => remove(it)} />
      ))}
    </ul>
  );
};

const Row = ({ upload, number, onRemove }: { upload: Upload; number: number; onRemove: () => void }) => {
  const { descriptionOf, descriptionOfVideo, descriptionHint, removePicture, removeVideo } = texts.value;
  const { isVideo, preview, otherName } = upload;
  const stage = upload.stage.value;
  const isWanted = !otherName && stage.is !== 'refused' && stage.is !== 'failed';
  return (
    <li>
      <div class={`thumbnail ${stage.is}`}>
        {otherName && <Icon name="download" />}
        {!otherName && (isVideo ? <VideoThumbnail preview={preview} /> : <img src={preview} alt="" />)}
        <button
          type="button"
          class="plain"
          aria-label={
            otherName ? `${texts.value.delete}: ${otherName}` : isVideo ? removeVideo(number) : removePicture(number)
          }
          onClick={onRemove}
        >
          <Icon name="close" />
        </button>
      </div>
      <div>
        {otherName && <bdi>{otherName}</bdi>}
        {isWanted && (
          <textarea
            name="description"
            dir="auto"
            rows={2}
            maxLength={DESCRIPTION_MAX}
            value={upload.description}
            aria-label={isVideo ? descriptionOfVideo(number) : descriptionOf(number)}
            placeholder={descriptionHint}
            onInput={(event) => {
              upload.description.value = event.currentTarget.value;
            }}
          />
        )}
        <Progress upload={upload} />
        {isVideo && stage.is === 'ready' && <VideoProgress id={stage.picture.file} />}
      </div>
    </li>
  );
};

/** The beginning of a video, as far as the browser can show it. */
const VideoThumbnail = ({ preview }: { preview: string | undefined }) => (
  <>
    <Icon name="video" />
    {preview && <video src={`${preview}#t=0.1`} muted playsInline preload="metadata" />}
  </>
);
