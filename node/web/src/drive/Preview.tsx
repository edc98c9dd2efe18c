// Previews of files. The browser shows pictures, video, sound and PDF; any other file is tried as plain text.
import { useSignal } from '@preact/signals';
import { isPassing, Unreachable } from 'roost-sdk';
import { roost } from '../api/client';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { language, size } from '../texts';
import { contentAddress, type Entry, kindOf, type Location, textOf, thumbnailAddress } from './rules';
import { texts } from './texts';
import { usePages } from './usePages';

/** Of a longer text only the beginning is read. */
const TEXT_BYTES_MAX = 200_000;

export const Preview = ({ at, entry }: { at: Location; entry: Entry }) => {
  const hasFailed = useSignal(false);
  const kind = kindOf(entry);
  const onError = () => {
    hasFailed.value = true;
  };
  if (hasFailed.value || !entry.file?.size) return <NoPreview entry={entry} />;
  const src = contentAddress(at, { revision: entry.file.revision });
  if (kind === 'picture') {
    // Few browsers decode these formats.
    const shown = /\.(heic|tiff?)$/i.test(entry.name) ? thumbnailAddress(at, entry, 'large') : src;
    return <img src={shown} alt={entry.name} onError={onError} />;
  }
  const player = { src, 'aria-label': entry.name, controls: true, preload: 'metadata', onError } as const;
  if (kind === 'video') return <video {...player} playsInline />;
  if (kind === 'sound') return <audio {...player} />;
  if (kind !== 'pdf') return <Text entry={entry} src={src} />;
  // A browser without a viewer would download the file unasked.
  return navigator.pdfViewerEnabled ? (
    <iframe src={`${src}#navpanes=0`} title={entry.name} />
  ) : (
    <NoPreview entry={entry} />
  );
};

const NoPreview = ({ entry }: { entry: Entry }) => (
  <p class="drive-no-preview hint">
    <Icon name={kindOf(entry)} />
    {entry.file?.size ? texts.value.noPreview : texts.value.emptyFile}
  </p>
);

const Text = ({ entry, src }: { entry: Entry; src: string }) => {
  const { pages, error, reload } = usePages(async () => ({ text: await readText(src), next: null }));
  const text = pages.value?.[0]?.text;
  if (text === undefined) return <Problem error={error.value} {...(isPassing(error.value) && { onRetry: reload })} />;
  if (text === null) return <NoPreview entry={entry} />;
  return (
    <>
      <pre tabIndex={0}>{text}</pre>
      {entry.file!.size > TEXT_BYTES_MAX && <small class="hint">{texts.value.beginning(size(TEXT_BYTES_MAX))}</small>}
    </>
  );
};

async function readText(src: string) {
  const unreachable = (error: unknown) => Promise.reject(new Unreachable(String(error)));
  const answer = await roost.fetch('get', src, { headers: { range: `bytes=0-${TEXT_BYTES_MAX - 1}` } });
  return textOf(new Uint8Array(await answer.arrayBuffer().catch(unreachable)), language.value);
}
