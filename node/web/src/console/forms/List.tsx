// A list that stays current, with its heading, its hint when it is empty, and its further pages.
import { type ComponentChildren, createContext } from 'preact';
import { useId, useRef } from 'preact/hooks';
import { Icon } from '../../parts/Icon';
import { Alert } from '../Alert';
import { polling } from '../gateway/parts';
import { Table } from '../Table';
import { useTitle } from '../telemetry/parts';
import { texts } from '../texts';
import { readPages, useWatched } from '../watched';
import '../../style/forms.css';

const PAGE = 50;

const optionsOf = (cursor: string | null) => ({ ...polling(), query: { limit: PAGE, ...(cursor && { cursor }) } });
export type Items<Item> = { items: Item[]; next?: string | null };
type Read<Item> = (options: ReturnType<typeof optionsOf>) => Promise<Items<Item>>;

export const readAll = async <Item,>(read: Read<Item>) =>
  (await readPages(Infinity, (cursor) => read(optionsOf(cursor)))).flatMap((it) => it.items);

/** The list that a task belongs to. */
export const Listing = createContext({ again: async () => {}, has: async (_key: string) => false });

type Props<Item, Column extends string> = {
  /** The only list of a page has no title. */
  said: { title?: string; intro?: string; none: string; columns: Record<Column, string> };
  read: Read<Item>;
  row: (item: Item) => Record<NoInfer<Column>, ComponentChildren> & { key: string };
  actions?: (item: Item) => ComponentChildren;
  /** What `read` depends on. */
  filter?: string;
  /** Buttons and filters above the list. */
  children?: ComponentChildren;
};

export function List<Item, Column extends string>({
  said,
  read,
  row,
  actions,
  filter = '',
  children,
}: Props<Item, Column>) {
  const [id, pageCount] = [useId(), useRef(1)];
  const { value, error, again } = useWatched(filter, () => readPages(pageCount.current, (it) => read(optionsOf(it))));
  const has = async (key: string) => (await readAll(read)).some((it) => row(it).key === key);
  const more = () => {
    pageCount.current += 1;
    void again();
  };
  const items = value.value?.flatMap((it) => it.items);
  const rows = items?.map((it) => ({ ...row(it), actions: <div class="acts">{actions?.(it)}</div> }));
  const titles = { ...said.columns, ...(actions && { actions: texts.value.gateway.columns.actions }) };
  const hasMore = !!value.value?.at(-1)?.next;
  return (
    <Listing.Provider value={{ again, has }}>
      <section class="listing" aria-labelledby={said.title && id}>
        {said.title && <h2 id={id}>{said.title}</h2>}
        <header>
          {said.intro && <p>{said.intro}</p>}
          <div class="acts">{children}</div>
        </header>
        {!!error.value && <Alert error={error.value} />}
        {rows?.length === 0 && !hasMore && <p class="desk-nothing">{said.none}</p>}
        <Table<Column> columns={Object.keys(titles) as [Column]} rows={rows} titles={titles} numeric={[]} />
        {hasMore && (
          <button class="button" onClick={more}>
            {texts.value.jobs.more}
          </button>
        )}
      </section>
    </Listing.Provider>
  );
}

type PageProps = { title: string; back?: [href: string, label: string]; children: ComponentChildren };

export const Page = ({ title, back, children }: PageProps) => {
  useTitle(title);
  return (
    <div class="board managed">
      {back && (
        <a class="back" href={back[0]}>
          <Icon name="back" />
          {back[1]}
        </a>
      )}
      <h1>{title}</h1>
      {children}
    </div>
  );
};
