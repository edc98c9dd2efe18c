import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { call } from '../api/client';
import { Empty } from '../parts/Empty';
import { leaveRow } from '../parts/focus';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { LongList } from '../parts/LongList';
import { Problem } from '../parts/Problem';
import { Sure } from '../parts/Sure';
import { useLoaded } from '../parts/useLoaded';
import { addressOf } from '../pictures/address';
import { type FileView, processed } from '../pictures/upload';
import { size } from '../texts';
import { useTitle } from '../title';
import { isolated } from '../userText';
import { FileText } from './FileText';
import { texts } from './texts';
import { ownFiles } from './uploads';
import { VideoFile } from './VideoFile';

const keyOf = (file: FileView) => file.file;

/** What the user has uploaded, and how much room it takes. */
export const Files = () => {
  const list = ownFiles();
  const usage = useLoaded('storage', () => call('get', '/v2/me/storage'));
  const said = texts.value;
  useTitle(said.files);
  useEffect(() => {
    // A new list is read by being shown.
    if (list.items.value.length || list.isWhole) void list.refresh(true);
  }, [list]);
  const items = list.items.value;
  const isLoading = list.isLoading.value;
  const used = usage.value.value;
  return (
    <>
      <h1 class="title">{said.files}</h1>
      <div class="intro">
        <p>{said.filesMore}</p>
        {used && (
          <label class="usage">
            <meter max={used.quota_bytes} value={used.used_bytes} />
            {said.usage(size(used.used_bytes), size(used.quota_bytes))}
          </label>
        )}
      </div>
      <LongList items={items} keyOf={keyOf} role="list" label={said.files} onEnd={list.more} heights={list.heights}>
        {row}
      </LongList>
      <Problem error={list.problem.value} onRetry={list.retry} />
      {!items.length && isLoading && <Ghosts />}
      {!items.length && !isLoading && list.isWhole && (
        <Empty title={said.noFiles}>
          <p>{said.noFilesMore}</p>
        </Empty>
      )}
    </>
  );
};

const row = (file: FileView) => <Row file={file} />;

const Row = ({ file: view }: { file: FileView }) => {
  const { file, name, state } = view;
  const isAsking = useSignal(false);
  const { deleteFile, deleteFileOf, deleteFileSure } = texts.value;
  useEffect(() => {
    if (state !== 'waiting') return;
    const stop = new AbortController();
    processed(view, stop.signal).then(
      (it) => ownFiles().replace(it),
      // It is read again with the page.
      () => {},
    );
    return () => stop.abort();
  }, [state]);
  const remove = async () => {
    await call('delete', '/v2/me/files/{file}', { path: { file } });
    leaveRow(file);
    ownFiles().remove(file);
  };
  return (
    <div class="file">
      <Opened file={view} />
      <button
        type="button"
        class="plain"
        aria-label={deleteFileOf(name)}
        onClick={() => {
          isAsking.value = true;
        }}
      >
        <Icon name="delete" />
      </button>
      {isAsking.value && (
        <Sure
          title={deleteFile}
          text={deleteFileSure(isolated(name))}
          onDelete={remove}
          onClose={() => {
            isAsking.value = false;
          }}
        />
      )}
    </div>
  );
};

/** A file that can be shown leads there. */
const Opened = ({ file: view }: { file: FileView }) => {
  const { file, owner, state, is_video } = view;
  if (state !== 'ready') {
    return (
      <div>
        <What file={view} />
      </div>
    );
  }
  if (is_video) return <VideoFile file={view} />;
  return (
    <a href={addressOf(owner, file, 'original')} target="_blank">
      <What file={view} />
    </a>
  );
};

const What = ({ file }: { file: FileView }) => (
  <>
    {file.state === 'ready' && file.picture ? (
      <img src={addressOf(file.owner, file.file, 'avatar')} alt="" loading="lazy" />
    ) : (
      <Icon name="files" />
    )}
    <FileText file={file} />
  </>
);
