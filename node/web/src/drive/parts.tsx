// What the pages of the drive share.
import type { ComponentChildren } from 'preact';
import { isPassing } from 'roost-sdk';
import { go } from '../address';
import { CopyButton } from '../parts/CopyButton';
import { Ghosts } from '../parts/Ghosts';
import { Icon, type IconName } from '../parts/Icon';
import type { MenuItem } from '../parts/Menu';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { QUERY_CHARS_MAX } from '../search/rules';
import { texts as common } from '../texts';
import { texts } from './texts';
import type { Pages, Paging } from './usePages';

const TABS = { own: '/drive', shared: '/drive/shared', trash: '/drive/trash', devices: '/drive/devices' };

export const Heading = ({ tab }: { tab: keyof typeof TABS }) => (
  <>
    <div class="drive-top">
      <h1 class="title">{common.value.drive}</h1>
      <form
        class="field with-icon"
        onSubmit={(event) => {
          event.preventDefault();
          go(
            `/search?${new URLSearchParams({ q: String(new FormData(event.currentTarget).get('name')), tab: 'drive' })}`,
          );
        }}
      >
        <Icon name="search" />
        <input
          type="search"
          name="name"
          dir="auto"
          aria-label={texts.value.search}
          placeholder={texts.value.search}
          autocomplete="off"
          maxLength={QUERY_CHARS_MAX}
          required
        />
      </form>
    </div>
    <nav class="tabs drive-tabs" aria-label={common.value.drive}>
      {(Object.keys(TABS) as (typeof tab)[]).map((it) => (
        <a key={it} href={TABS[it]} aria-current={it === tab ? 'page' : undefined}>
          {texts.value.tabs[it]}
        </a>
      ))}
    </nav>
  </>
);

type ListProps<Page extends Paging> = {
  list: Pages<Page>;
  rows: (page: Page) => ComponentChildren[];
  empty?: ComponentChildren;
};

/** The rows of all pages that were read, and a button for the next. */
export const List = <Page extends Paging>({ list, rows, empty }: ListProps<Page>) => {
  const { isBusy, run } = useWork();
  const [pages, error] = [list.pages.value, list.error.value];
  const shown = error && !isPassing(error) ? null : pages?.flatMap(rows);
  const hasMore = shown && pages?.at(-1)?.next;
  return (
    <>
      {!pages && !error && <Ghosts count={1} />}
      {shown?.length ? <ul class="drive-list">{shown}</ul> : shown && !hasMore && empty}
      <Problem error={error} {...(isPassing(error) && { onRetry: list.reload })} />
      {hasMore && (
        <button type="button" class="button drive-more" aria-disabled={isBusy.value} onClick={() => run(list.readMore)}>
          {common.value.showMore}
        </button>
      )}
    </>
  );
};

type RowProps = { icon: IconName; name: string; note: string; href?: string; children?: ComponentChildren };

/** `children`: what one can do with it. */
export const Row = ({ icon, name, note, href, children }: RowProps) => {
  const label = (
    <>
      <Icon name={icon} />
      <span>
        <bdi>{name}</bdi>
        <small>{note}</small>
      </span>
    </>
  );
  return (
    <li class="drive-row">
      {href ? (
        <a class="drive-label" href={href}>
          {label}
        </a>
      ) : (
        <div class="drive-label">{label}</div>
      )}
      {children}
    </li>
  );
};

export const IconButton = ({ icon, name, onClick }: { icon: IconName; name: string; onClick: () => void }) => (
  <button type="button" class="plain tool" aria-label={name} title={name} onClick={onClick}>
    <Icon name={icon} />
  </button>
);

/** A button of a bar. On a phone it shows only its icon. */
export const Tool = ({ icon, text, isDanger, onChoose }: MenuItem) => (
  <button type="button" class={`button drive-tool ${isDanger ? 'danger' : ''}`} title={text} onClick={onChoose}>
    <Icon name={icon} />
    <span>{text}</span>
  </button>
);

export const Download = ({ href, file, name }: { href: string; file: string; name: string }) => (
  <a class="plain tool" href={href} download={file} aria-label={name} title={name}>
    <Icon name="download" />
  </a>
);

type FormProps = {
  action: string;
  onSubmit: (field: (name: string) => string) => Promise<unknown>;
  onCancel?: () => void;
  children: ComponentChildren;
};

/** A form that shows why it failed, and is reset when it has succeeded. */
export const Form = ({ action, onSubmit, onCancel, children }: FormProps) => {
  const { isBusy, error, run } = useWork();
  const submit = async (form: HTMLFormElement) => {
    const fields = new FormData(form);
    await onSubmit((name) => String(fields.get(name)));
    form.reset();
  };
  return (
    <form
      class="drive-form"
      onSubmit={(event) => {
        event.preventDefault();
        void run(() => submit(event.currentTarget));
      }}
    >
      {children}
      <Problem error={error.value} />
      <div class="row">
        {onCancel && (
          <button type="button" class="button" onClick={onCancel}>
            {common.value.cancel}
          </button>
        )}
        <button type="submit" class="button primary" aria-disabled={isBusy.value}>
          {action}
        </button>
      </div>
    </form>
  );
};

export const Copyable = ({ label, text }: { label: string; text: string }) => (
  <div class="drive-copyable">
    <label class="field">
      {label}
      <input readOnly value={text} onFocus={(event) => event.currentTarget.select()} />
    </label>
    <CopyButton text={text} name={common.value.copyOf(label)} />
  </div>
);
