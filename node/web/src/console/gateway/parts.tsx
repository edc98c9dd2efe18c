// What the sections of the gateway page share.
import type { ComponentChildren } from 'preact';
import { newKey } from 'roost-sdk';
import { Alert } from '../Alert';
import { token } from '../session';
import { type TableProps, Table as TitledTable } from '../Table';
import { texts } from '../texts';

export const asOperator = () => ({ token: token.value ?? '' });
/** For what is read again soon anyway. Its trace is not sampled, or the console would crowd out all others. */
export const polling = () => ({
  ...asOperator(),
  retry: false,
  headers: { traceparent: `00-${newKey()}-${newKey().slice(16)}-00` },
});

type SectionProps = {
  id: 'upstreams' | 'findings' | 'functions' | 'certificates';
  /** Unknown until the list is read. */
  count: number | undefined;
  error?: unknown;
  action?: ComponentChildren;
  children: ComponentChildren;
};

export const Section = ({ id, count, error, action, children }: SectionProps) => (
  <section aria-labelledby={id}>
    <header>
      <h2 id={id}>
        {texts.value.gateway[id]} <small>{count}</small>
      </h2>
      {action}
    </header>
    <Alert error={error} />
    {count === 0 && <p class="desk-nothing">{texts.value.gateway.none[id]}</p>}
    {children}
  </section>
);

type Column = keyof typeof texts.value.gateway.columns;
const NUMERIC: readonly Column[] = ['perSecond', 'errors', 'latency', 'inFlight'];

export const Table = <C extends Column>(props: TableProps<C>) => (
  <TitledTable {...props} titles={texts.value.gateway.columns} numeric={NUMERIC} />
);
