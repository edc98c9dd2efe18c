// Tables of the warehouse: answers to queries, and results of reports.
import { type Problem, refusalOf, Unreachable } from '../../../api/client';
import { token } from '../session';

export type Cell = string | number | null;
export type Rows = { columns: { name: string; type: 'integer' | 'real' | 'text' }[]; rows: Cell[][] };
/** A query, or the name of a report. */
export type Source = { sql: string; from: string } | { report: string };

// Not by `call`: a query may take minutes, and its answer need not be JSON.
async function request(source: Source, format: string) {
  const isQuery = 'sql' in source;
  const path = isQuery ? `sql?from=${source.from}&` : `reports/${encodeURIComponent(source.report)}/results?`;
  const answer = await fetch(`/v1/operator/${path}format=${format}`, {
    method: isQuery ? 'POST' : 'GET',
    headers: { authorization: `Bearer ${token.value}`, 'content-type': 'application/json' },
    body: isQuery ? JSON.stringify({ sql: source.sql }) : null,
    credentials: 'omit',
  }).catch((error) => Promise.reject(new Unreachable(String(error))));
  if (!answer.ok) throw refusalOf(answer.status, (await answer.json()) as Problem, false);
  return answer;
}

/** Keeps the digits of an integer that a number cannot hold, in browsers that tell them. */
const exact = (_: string, value: unknown, of?: { source?: string }) =>
  Number.isInteger(value) && !Number.isSafeInteger(value) ? (of?.source ?? value) : value;

export const readRows = async (source: Source) =>
  JSON.parse(await (await request(source, 'json')).text(), exact) as Rows;

export async function download(source: Source, format: 'csv' | 'parquet') {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(await (await request(source, format)).blob());
  link.download = `${'report' in source ? source.report : 'query'}.${format}`;
  link.click();
  URL.revokeObjectURL(link.href);
}
