// Backups: the newest one, the schedule, and starting one.
import type { ComponentChildren } from 'preact';
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { Alert } from '../Alert';
import { Card } from '../Card';
import { bytes, number } from '../format';
import { Page } from '../forms/List';
import { Task } from '../forms/Task';
import { polling } from '../gateway/parts';
import { BackupWarnings } from '../Notices';
import { texts as common } from '../texts';
import { useWatched } from '../watched';
import { texts, time } from './texts';

export const Backups = () => {
  const said = texts.value.backups;
  const { value, error, again } = useWatched('backups', () => call('get', '/v2/operator/backups', polling()));
  const view = value.value;
  return (
    <Page title={common.value.backupsPage}>
      {!!error.value && <Alert error={error.value} />}
      {view && (
        <>
          <BackupWarnings of={view.warnings} />
          <Card
            id="newest"
            title={said.state}
            figures={[
              [said.newest, time(view.newest)],
              [said.verified, time(view.verified)],
            ]}
          >
            <p>
              {said.restore} <code>roost backups restore --help</code>
            </p>
          </Card>
          <div class="desk-cards">
            <Run id="manual" of={view}>
              <p role="status">{view.running ? said.running(bytes(view.written_bytes)) : said.manualText}</p>
              <div class="acts">
                <Task
                  route="post /operator/backups"
                  said={said.start}
                  look="primary"
                  initial={{ target: view.schedule?.target }}
                  onDone={again}
                />
              </div>
            </Run>
            <Run id="scheduled" of={view.schedule ?? {}}>
              <p>{view.schedule ? said.writes(view.schedule.node, view.schedule.target) : said.noSchedule}</p>
              {!view.schedule && <pre class="payload">{'[backup]\ntarget = "s3://bucket/roost"'}</pre>}
            </Run>
          </div>
        </>
      )}
    </Page>
  );
};

type RunProps = {
  id: 'manual' | 'scheduled';
  of: Partial<Pick<Schemas['BackupsView'], 'last' | 'failure'>>;
  children: ComponentChildren;
};

const Run = ({ id, of: { last, failure }, children }: RunProps) => {
  const said = texts.value.backups;
  return (
    <Card
      id={id}
      title={said[id]}
      figures={
        last
          ? [
              [said.oldest, time(last.oldest)],
              [said.until, time(last.until)],
              [said.written, bytes(last.written_bytes)],
              [said.damaged, number(last.damaged)],
              [said.lost, number(last.lost_blobs)],
            ]
          : []
      }
    >
      {failure && (
        <p class="wrong" role="alert">
          {said.failed} <span lang="en">{failure.detail}</span>
        </p>
      )}
      {children}
    </Card>
  );
};
