// Broadcasts to members, and the templates of notifications.
import { useState } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { useWork } from '../../parts/work';
import { number } from '../format';
import { Find } from '../forms/filters';
import { List, Page } from '../forms/List';
import { send } from '../forms/send';
import type { Values } from '../forms/shape';
import { Delete, Edit, Task, Why } from '../forms/Task';
import { texts as common } from '../texts';
import { texts, word } from './texts';

/** The web app has each member join it. */
const APP_TOPIC = 'all';

export const Notifications = () => (
  <Page title={common.value.notificationsPage}>
    <Broadcasts />
    <Templates />
  </Page>
);

const Broadcasts = () => {
  const said = texts.value.broadcasts;
  const [topic, setTopic] = useState(APP_TOPIC);
  const [counts, setCounts] = useState(new Map<string, string>());
  const intro = said.audience(topic, counts.get(topic) ?? '…');
  return (
    <List
      said={{ ...said, intro }}
      filter={topic}
      read={async (it) => {
        const page = await call('get', '/v2/operator/notifications/topics/{topic}/broadcasts', {
          ...it,
          path: { topic },
        });
        setCounts(new Map([[topic, number(page.users)]]));
        return page;
      }}
      row={(it) => ({
        key: it.announcement,
        id: it.announcement,
        told: number(it.told),
        state: word(it.is_done ? 'done' : 'running'),
      })}
    >
      <Find label={said.topic} value={topic} onFind={(it) => setTopic(it || APP_TOPIC)} />
      <Task
        route="post /operator/notifications/topics/{topic}/broadcasts"
        said={{ ...said.create, text: `${intro} ${said.final}` }}
        fixed={{ topic }}
        look="primary"
      />
    </List>
  );
};

const Templates = () => {
  const said = texts.value.templates;
  const path = '/operator/notifications/templates/{category}/{language}';
  const form = {
    route: `put ${path}` as const,
    said: said.create,
    preview: (it: Values) => <Preview key={JSON.stringify(it)} of={it} />,
  };
  return (
    <List
      said={said}
      read={(it) => call('get', '/v2/operator/notifications/templates', it)}
      row={(it) => ({ ...it, key: `${it.category}/${it.language}` })}
      actions={({ category, language, ...template }) => {
        const named = { about: `${category} (${language})`, fixed: { category, language } };
        return (
          <>
            <Edit {...form} {...named} initial={template} />
            <Delete route={`delete ${path}`} {...named} text={said.delete} />
          </>
        );
      }}
    >
      <Task {...form} initial={{ language: document.documentElement.lang, body: '{excerpt}' }} />
    </List>
  );
};

const Preview = ({ of }: { of: Values }) => {
  const [shown, setShown] = useState({ messages: [] as Schemas['PreviewedMessage'][] });
  const { error, run } = useWork();
  const show = async () => setShown(await send<typeof shown>('post /operator/notifications/templates/preview', of));
  return (
    <div class="form" aria-live="polite">
      <button type="button" class="button" onClick={(event) => event.currentTarget.form?.reportValidity() && run(show)}>
        {texts.value.templates.preview}
      </button>
      {shown.messages.map((it, at) => (
        <div key={at} class="payload">
          <strong>{it.title}</strong>
          <br />
          {it.body}
        </div>
      ))}
      <Why error={error.value} />
    </div>
  );
};
