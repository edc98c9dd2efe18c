// Tables of the warehouse: answers to queries, and results of reports.
import { roost } from '../../api/client';
import { token } from '../session';

export type Cell = string | number | null;
export type Rows = { columns: { name: string; type: 'integer' | 'real' | 'text' }[]; rows: Cell[][] };
/** A query, or the name of a report. */
export type Source = { sql: string; from: string } | { report: string };

// A query may take minutes, and its answer need not be JSON.
function request(source: Source, format: string) {
  const isQuery = 'sql' in source;
  const path = isQuery ? `sql?from=${source.from}&` : `reports/${encodeURIComponent(source.report)}/results?`;
  const options = { token: token.value ?? '', key: null, retry: false, timeoutMs: 0 };
  const body = isQuery ? { sql: source.sql } : undefined;
  return roost.fetch(isQuery ? 'post' : 'get', `/v2/operator/${path}format=${format}`, { ...options, body });
}

/** Keeps the digits of an integer that a number cannot hold, in browsers that tell them. */
const exact = (_: string, value: unknown, of?: { source?: string }) =>
  Number.isInteger(value) && !Number.isSafeInteger(value) ? (of?.source ?? value) : value;

export const readRows = async (source: Source) =>
  JSON.parse(await (await request(source, 'json')).text(), exact) as Rows;

export async function download(source: Source, format: 'csv' | 'parquet') {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(await (await request(source, format === 'csv' ? 'csv-bom' : format)).blob());
  link.download = `${'report' in source ? source.report : 'query'}.${format}`;
  link.click();
  URL.revokeObjectURL(link.href);
}
