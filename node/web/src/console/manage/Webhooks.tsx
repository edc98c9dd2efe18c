// Webhooks, and the deliveries of one.
import { useState } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { Only } from '../forms/filters';
import { List, Page } from '../forms/List';
import { Delete, Edit, Secret, Task } from '../forms/Task';
import { texts as common } from '../texts';
import { texts, time, word } from './texts';

type Delivery = Schemas['WebhookDelivery'];

const PATH = '/operator/webhooks/{name}';
const STATES = ['pending', 'delivered', 'failed'] as const;

export const Webhooks = () => {
  const said = texts.value.webhooks;
  const form = {
    route: `put ${PATH}` as const,
    said: said.create,
    advanced: ['timeout_seconds', 'concurrency', 'retry_seconds'],
  };
  return (
    <Page title={common.value.webhooksPage}>
      <List
        said={said}
        read={(it) => call('get', '/v2/operator/webhooks', it)}
        row={({ name, settings }) => ({
          key: name,
          name: <a href={`/console/webhooks/${name}`}>{name}</a>,
          // The rest of the URL may be a secret.
          host: settings.url.split(/[/?]/)[2]?.replace(/.*@/, ''),
          events: settings.events.join(', '),
          state: word(settings.is_disabled ? 'off' : 'on'),
        })}
        actions={({ name, settings }) => (
          <>
            <Edit {...form} about={name} fixed={{ name }} initial={settings} />
            <Delete route={`delete ${PATH}`} about={name} fixed={{ name }} text={said.delete} />
          </>
        )}
      >
        <Task {...form} look="primary" />
      </List>
    </Page>
  );
};

const rowOf = (it: Delivery) => ({
  key: it.id,
  event: it.event,
  time: time(it.created_at),
  state: <span class={it.state === 'failed' ? 'wrong' : undefined}>{word(it.state)}</span>,
  response: [it.attempts.at(-1)?.status, it.attempts.at(-1)?.detail].filter(Boolean).join(' ') || '–',
  next: time(it.next_attempt_at),
});

export const Webhook = ({ name }: { name: string }) => {
  const said = texts.value.deliveries;
  const [state, setState] = useState<Delivery['state'] | ''>('');
  const result = (it: { secret: string }) => <Secret of={it.secret} text={said.secret.text} />;
  return (
    <Page title={name} back={['/console/webhooks', common.value.webhooksPage]}>
      <div class="acts">
        <Task route={`get ${PATH}/secret`} said={said.secret} fixed={{ name }} result={result} />
        <Task route={`post ${PATH}/secret`} said={said.rotate} fixed={{ name }} result={result} />
      </div>
      <List
        said={said}
        filter={state}
        row={rowOf}
        read={(it) =>
          call('get', `/v2${PATH}/deliveries`, {
            ...it,
            path: { name },
            query: { ...it.query, ...(state && { state }) },
          })
        }
        actions={(it) => (
          <Task
            route={`post ${PATH}/deliveries/{delivery}/replay`}
            said={said.replay}
            about={it.event}
            fixed={{ name, delivery: it.id }}
          />
        )}
      >
        <Only<Delivery['state']> options={STATES} value={state} onChoose={setState} />
        <Task route={`post ${PATH}/test`} said={said.test} fixed={{ name }} />
        <Task route={`post ${PATH}/replay`} said={said.replayFailed} fixed={{ name }} />
      </List>
    </Page>
  );
};
