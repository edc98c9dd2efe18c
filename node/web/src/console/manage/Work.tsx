// Work in the background: schedules, sagas, and what shards could not handle.
import { call } from '../../api/client';
import { number } from '../format';
import { type Items, List, Page } from '../forms/List';
import { localTime } from '../forms/shape';
import { Delete, Edit, Task } from '../forms/Task';
import { NoStatus } from '../Notices';
import { status } from '../session';
import { texts as common } from '../texts';
import { texts, time, word } from './texts';

export const Schedules = () => {
  const said = texts.value.schedules;
  const path = '/operator/schedules/{name}';
  const form = { route: `put ${path}` as const, said: said.create, advanced: ['priority', 'missed', 'except'] };
  const initial = { start: `${localTime(new Date())}:00`, zone: Intl.DateTimeFormat().resolvedOptions().timeZone };
  return (
    <Page title={common.value.schedulesPage}>
      <List
        said={said}
        read={(it) => call('get', '/v2/operator/schedules', it)}
        row={({ schedule, ...it }) => ({
          key: schedule.name,
          name: (
            <>
              {schedule.name}
              {it.last_error && <small class="wrong">{it.last_error.error}</small>}
            </>
          ),
          queue: (
            <a class="unbroken" href={`/console/jobs/${schedule.queue}`}>
              {schedule.queue}
            </a>
          ),
          rule: (
            <>
              <span class="unbroken">{schedule.rule ?? said.once}</span> <small>{schedule.zone}</small>
            </>
          ),
          last: time(it.last_due_at),
          next: it.is_paused ? <span class="off">{common.value.jobs.paused}</span> : time(it.upcoming[0]?.at),
        })}
        actions={({ schedule: { name, ...schedule }, is_paused }) => (
          <>
            <Task
              key={is_paused}
              route={`put ${path}/pause`}
              said={is_paused ? said.resume : said.pause}
              about={name}
              fixed={{ name, is_paused: !is_paused }}
            />
            <Edit {...form} about={name} fixed={{ name }} initial={schedule} />
            <Delete route={`delete ${path}`} about={name} fixed={{ name }} text={said.delete} />
          </>
        )}
      >
        <Task {...form} look="primary" initial={initial} />
      </List>
    </Page>
  );
};

export const Sagas = () => {
  const said = texts.value.sagas;
  return (
    <Page title={common.value.sagasPage}>
      <List
        said={said}
        read={(it) => call('get', '/v2/operator/sagas', it)}
        row={(it) => ({
          key: it.saga,
          name: (
            <>
              {it.name} <small>{it.saga}</small>
            </>
          ),
          state: it.is_stuck ? (
            <a class="wrong" href="/console/dead-letters">
              {said.stuck}
            </a>
          ) : (
            word(it.state)
          ),
          step: it.step ?? '–',
          refusals: number(it.refusals),
          started: time(it.created_at),
        })}
      />
    </Page>
  );
};

/** Joins the first pages of the shards that report any. */
async function ofShards<Item>(count: 'dead_letters' | 'quarantined', read: (shard: string) => Promise<Items<Item>>) {
  const shards = (status.value?.shards ?? []).filter((it) => it[count] > 0).map((it) => String(it.shard));
  const pages = shards.map(async (shard) => (await read(shard)).items.map((it) => ({ ...it, shard })));
  return { items: (await Promise.all(pages)).flat() };
}

export const DeadLetters = () => {
  const [{ letters, quarantine }, said] = [texts.value, common.value];
  const path = '/operator/shards/{shard}';
  if (!status.value)
    return (
      <Page title={said.lettersPage}>
        <NoStatus />
      </Page>
    );
  return (
    <Page title={said.lettersPage}>
      <List
        said={letters}
        read={(it) =>
          ofShards('dead_letters', (shard) => call('get', `/v2${path}/dead-letters`, { ...it, path: { shard } }))
        }
        row={(it) => ({
          ...it,
          key: `${it.shard}/${it.id}`,
          time: time(it.created_at),
          command: (
            <details>
              <summary>{it.command}</summary>
              <pre class="payload">{it.body}</pre>
            </details>
          ),
        })}
        actions={({ shard, id, command }) => (
          <>
            <Task
              route={`post ${path}/dead-letters/{id}/redrive`}
              said={letters.redrive}
              about={command}
              fixed={{ shard, id }}
            />
            <Delete
              route={`delete ${path}/dead-letters/{id}`}
              text={letters.delete}
              about={command}
              fixed={{ shard, id }}
            />
          </>
        )}
      />
      <List
        said={quarantine}
        read={(it) =>
          ofShards('quarantined', (shard) => call('get', `/v2${path}/quarantined`, { ...it, path: { shard } }))
        }
        row={(it) => ({ ...it, key: `${it.kind} ${it.key}`, since: time(it.since) })}
        actions={({ shard, kind, key }) => (
          <Task
            route={`delete ${path}/quarantined/{kind}/{key}`}
            said={quarantine.release}
            about={`${kind} ${key}`}
            fixed={{ shard, kind, key }}
          />
        )}
      />
    </Page>
  );
};
