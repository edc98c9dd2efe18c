// The pages of the warehouse: its reports with a query of one's own, and one report with its results.
import { useEffect, useState } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { go } from '../../address';
import { call } from '../../api/client';
import { useWork } from '../../parts/work';
import { Act } from '../Act';
import { Alert } from '../Alert';
import { Why } from '../forms/Task';
import { asOperator, polling } from '../gateway/parts';
import { time } from '../manage/texts';
import { Table } from '../Table';
import { texts } from '../texts';
import { useWatched } from '../watched';
import { Result } from './Result';
import { type Rows, readRows, type Source } from './tables';
import '../../style/jobs.css';
import '../../style/gateway.css';
import '../../style/reports.css';

type Definition = Schemas['SetSqlReport'];
type Shown = { of: Rows; source: Source };

const DAY_MS = 86_400_000;
const SAMPLE = 'SELECT event, COUNT(*) AS events FROM events GROUP BY event ORDER BY 2 DESC';

const read = async (source: Source): Promise<Shown> => ({ of: await readRows(source), source });

function useReportTitle() {
  useEffect(() => {
    document.title = `${texts.value.reportsPage} – roost`;
  });
}

const SetUp = ({ onDone }: { onDone: () => Promise<void> }) => {
  const said = texts.value.reports;
  const { isBusy, error, run } = useWork();
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    void run(async () => {
      const body = { bucket: String(form.get('bucket')), kept_days: 400, snapshot_days: 7, load_seconds: 60 };
      await call('put', '/v2/operator/warehouse', { ...asOperator(), body });
      await onDone();
    });
  };
  return (
    <form class="json-editor" onSubmit={submit}>
      <p>{said.off}</p>
      <label class="field">
        {said.bucket}
        <input name="bucket" required autocapitalize="none" spellcheck={false} />
      </label>
      <Why error={error.value} />
      <div class="acts">
        <button type="submit" class="button primary" disabled={isBusy.value}>
          {said.turnOn}
        </button>
      </div>
    </form>
  );
};

const readZone = () => call('get', '/v2/operator/warehouse/zone', asOperator());

const TimeZone = () => {
  const said = texts.value.reports;
  const [zone, setZone] = useState('');
  const { isBusy, error, run } = useWork();
  useEffect(() => void run(async () => setZone((await readZone()).zone)), []);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    void run(() => call('put', '/v2/operator/warehouse/zone', { ...asOperator(), body: { zone } }));
  };
  return (
    <form class="json-editor" onSubmit={submit}>
      <label class="field">
        {said.zone}
        <input name="zone" value={zone} onInput={(it) => setZone(it.currentTarget.value)} required spellcheck={false} />
      </label>
      <Why error={error.value} />
      <div class="acts">
        <button type="submit" class="button" disabled={isBusy.value}>
          {said.setZone}
        </button>
      </div>
    </form>
  );
};

/** Tries SQL on the last days, and saves it as a report. */
const Editor = ({ of, onRows }: { of?: Definition; onRows: (shown: Shown | null) => void }) => {
  const said = texts.value.reports;
  const { isBusy, error, run } = useWork();
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const [sql, name, days] = [String(form.get('sql')), String(form.get('name')), Number(form.get('days'))];
    void run(async () => {
      if (event.submitter?.id !== 'save') {
        // Swedish dates are written as 2026-01-31.
        const { zone } = await readZone();
        const today = Date.parse(new Date().toLocaleDateString('sv', { timeZone: zone }));
        const from = new Date(today - (days - 1) * DAY_MS).toISOString().slice(0, 10);
        onRows(null);
        return onRows(await read({ sql, from }));
      }
      if (!name) throw new Error(said.needsName);
      const { items: reports } = await call('get', '/v2/operator/reports', { ...asOperator(), query: { limit: 100 } });
      if (name !== of?.name && reports.some((it) => it.report.name === name))
        throw new Error(texts.value.gateway.nameTaken);
      const body = { sql, days, schedule: String(form.get('schedule')) || null };
      await call('put', '/v2/operator/reports/{name}', { ...asOperator(), path: { name }, body });
      onRows(null);
      go(`/console/reports/${name}`);
    });
  };
  return (
    <form class="json-editor" onSubmit={submit}>
      <label class="field">
        {said.sql}
        <textarea
          name="sql"
          rows={of ? 12 : 4}
          defaultValue={of?.sql ?? SAMPLE}
          required
          autocapitalize="none"
          spellcheck={false}
        />
      </label>
      <div class="fields">
        <label class="field">
          {said.columns.days}
          <input name="days" type="number" min={1} max={3660} defaultValue={`${of?.days ?? 7}`} required />
        </label>
        <label class="field">
          {said.columns.name}
          <input name="name" defaultValue={of?.name ?? ''} autocapitalize="none" spellcheck={false} />
        </label>
        <label class="field">
          {said.columns.schedule}
          <input
            name="schedule"
            defaultValue={of ? (of.schedule ?? '') : '@hourly'}
            autocapitalize="none"
            spellcheck={false}
          />
        </label>
      </div>
      <Why error={error.value} />
      <div class="acts">
        <button type="submit" id="try" class="button primary" disabled={isBusy.value}>
          {said.try}
        </button>
        <button type="submit" id="save" class="button" disabled={isBusy.value}>
          {said.save}
        </button>
      </div>
    </form>
  );
};

export const Reports = () => {
  useReportTitle();
  const said = texts.value.reports;
  const [shown, show] = useState<Shown | null>(null);
  const { value, error, again } = useWatched('warehouse', () => call('get', '/v2/operator/warehouse', polling()));
  // One page has all: there are at most 100.
  const list = useWatched('reports', () =>
    call('get', '/v2/operator/reports', { ...polling(), query: { limit: 100 } }),
  );
  const rows = list.value.value?.items.map(({ report: { name, days, schedule }, ran_at, error }) => ({
    key: name,
    name: <a href={`/console/reports/${name}`}>{name}</a>,
    days,
    schedule: schedule ?? '–',
    ran: error ? <bdi class="wrong">{error}</bdi> : time(ran_at),
  }));
  const view = value.value;
  return (
    <div class="board gateway reports">
      <h1>{texts.value.reportsPage}</h1>
      <Alert error={error.value ?? list.error.value} />
      {view && !view.settings && <SetUp onDone={again} />}
      {view?.settings && (
        <>
          <p>
            {said.loaded(view.settings.bucket, time(view.loaded_until))} <bdi class="wrong">{view.error}</bdi>
          </p>
          <Table titles={said.columns} numeric={['days']} columns={['name', 'days', 'schedule', 'ran']} rows={rows} />
          <Editor onRows={show} />
          {shown && <Result {...shown} />}
          <TimeZone />
          <p>
            <a href="/console/keys?scope=capture">{said.newKey}</a>
          </p>
        </>
      )}
    </div>
  );
};

export const Report = ({ name }: { name: string }) => {
  useReportTitle();
  const said = texts.value.reports;
  const [shown, show] = useState<Shown | null>(null);
  const [kept, keep] = useState<Shown | null>(null);
  const { error, run } = useWork();
  const options = { ...asOperator(), path: { name } };
  const about = useWatched(name, () => call('get', '/v2/operator/reports/{name}', { ...options, retry: false }));
  const report = about.value.value;
  useEffect(() => {
    read({ report: name }).then(keep, (reason) => {
      error.value = reason;
    });
  }, [report?.ran_at]);
  const start = () => call('post', '/v2/operator/reports/{name}/runs', options).then(() => show(null));
  const remove = () => call('delete', '/v2/operator/reports/{name}', options).then(() => go('/console/reports'));
  return (
    <div class="board gateway reports">
      <header>
        <h1>{name}</h1>
        <div class="acts">
          <button class="button" id="run" onClick={() => run(start)}>
            {said.run}
          </button>
          <Act {...said.delete} isDanger onDo={remove} />
        </div>
      </header>
      <Alert error={error.value ?? about.error.value} />
      <p>
        {said.columns.ran}: {time(report?.ran_at)} <bdi class="wrong">{report?.error}</bdi>
      </p>
      {kept && !shown && <Result {...kept} />}
      {report && <Editor of={report.report} onRows={show} />}
      {shown && <Result {...shown} />}
    </div>
  );
};
