// A route or a channel: a line, and all about it below when it is opened.
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import type { Entry, Route, Stream } from './entries';
import { Follow } from './Follow';
import type { Api, Content, Reply } from './openapi';
import { Problems } from './Problems';
import { isKey } from './request';
import { hasMembers, Member, Members, Prose, Type, type Way } from './Schema';
import { texts } from './texts';
import { Try } from './Try';

type Of<Kind> = { api: Api; of: Kind };

const Section = ({ title, children }: { title: ComponentChildren; children: ComponentChildren }) => (
  <section>
    <h3>{title}</h3>
    {children}
  </section>
);

const Contents = ({ api, content, way }: { api: Api; content: Content; way: Way }) => (
  <>
    {Object.entries(content).map(([type, { schema }]) => (
      <div key={type}>
        {type !== 'application/json' && (
          <p class="docs-type">
            <code>{type}</code>
          </p>
        )}
        {hasMembers(api, schema) ? (
          <Members api={api} schema={schema} way={way} />
        ) : (
          <p>
            <Type api={api} schema={schema} />
          </p>
        )}
      </div>
    ))}
  </>
);

const Replied = ({ api, status, reply }: { api: Api; status: string; reply: Reply }) => (
  <Section title={`${texts.value.answer} ${status}`}>
    <p>
      <Prose text={reply.description} />
    </p>
    {reply.headers && (
      <ul class="schema-fields">
        {Object.entries(reply.headers).map(([name, { description, schema = {} }]) => (
          <Member
            key={name}
            api={api}
            name={name}
            place={texts.value.header}
            way="received"
            isRequired
            schema={description ? { ...schema, description } : schema}
          />
        ))}
      </ul>
    )}
    <Contents api={api} content={reply.content ?? {}} way="received" />
  </Section>
);

// Where the form stands below the description, it is far away.
const ToTry = ({ id }: { id: string }) => (
  <button
    class="button to-try"
    onClick={() => {
      const form = document.querySelector<HTMLFormElement>(`#${id} .try`)!;
      form.scrollIntoView();
      form.querySelector<HTMLElement>('input, textarea, button')!.focus({ preventScroll: true });
    }}
  >
    {texts.value.try}
  </button>
);

const Access = ({ of }: { of: Entry }) => {
  const { access } = texts.value;
  const names = of.access.map((it) => (it === 'account' || it === 'operator' ? access[it] : it));
  return (
    <p class="access">
      <span>{names.join(access.or) || access.anyone}</span>
      <a href={`#${of.id}`} title={texts.value.address}>
        #{of.id}
      </a>
      <ToTry id={of.id} />
    </p>
  );
};

const RouteBody = ({ api, of, usual }: Of<Route> & { usual: Set<string> }) => (
  <>
    <div class="told">
      {of.description
        .split('\n\n')
        .filter(Boolean)
        .map((it) => (
          <p key={it}>
            <Prose text={it} />
          </p>
        ))}
      <Access of={of} />
      {of.parameters.length > 0 && (
        <Section title={texts.value.parameters}>
          <ul class="schema-fields">
            {of.parameters.map((it) => (
              <Member
                key={it.name}
                api={api}
                name={it.name}
                place={texts.value.places[it.in] ?? it.in}
                way="sent"
                isRequired={it.required ?? false}
                schema={it.description ? { ...it.schema, description: it.description } : it.schema}
              />
            ))}
          </ul>
        </Section>
      )}
      {Object.keys(of.bodies).length > 0 && (
        <Section title={texts.value.body}>
          <Contents api={api} content={of.bodies} way="sent" />
        </Section>
      )}
      {of.replies.map(([status, reply]) => (
        <Replied key={status} api={api} status={status} reply={reply} />
      ))}
      <Problems problems={of.problems} usual={usual} isRepeatable={of.parameters.some(isKey)} />
    </div>
    <Try api={api} route={of} />
  </>
);

const StreamBody = ({ api, of }: Of<Stream>) => {
  const [said, { channel }] = [texts.value, of];
  const { path, protocol } = api['x-channels'];
  return (
    <>
      <div class="told">
        <Access of={of} />
        <p class="docs-type">
          <Prose text={protocol} />: <code>{path}</code>
        </p>
        <Section title={said.audience}>
          <p>
            <Prose text={channel.audience} />
          </p>
        </Section>
        {channel.key && (
          <Section title={said.key}>
            <p>
              {channel.key.description && <Prose text={channel.key.description} />}{' '}
              <Type api={api} schema={channel.key} />
            </p>
          </Section>
        )}
        <Section title={said.news}>
          <Contents api={api} content={{ 'application/json': { schema: channel.publication } }} way="received" />
        </Section>
        <Section title={said.past}>
          <p>
            {channel.history_items_max
              ? said.kept(channel.history_items_max, channel.recovered_items_max ?? 0)
              : said.noPast}
          </p>
        </Section>
      </div>
      <Follow stream={of} />
    </>
  );
};

const Line = ({ of }: { of: Entry }) => {
  const [method, path, text] =
    of.is === 'route' ? [of.method, of.path, of.summary] : ['live', of.channel.name, of.channel.description];
  return (
    <summary>
      <span class="method" data-method={method}>
        {method}
      </span>
      <code>{path}</code>
      <Prose text={text.split('\n\n')[0]!} />
    </summary>
  );
};

export const Item = ({ api, of, usual, isHidden }: Of<Entry> & { usual: Set<string>; isHidden: boolean }) => {
  const wasOpened = useSignal(false);
  const onToggle = ({ currentTarget: { open } }: { currentTarget: HTMLDetailsElement }) => {
    if (!open) return;
    wasOpened.value = true;
    history.replaceState(history.state, '', `#${of.id}`);
  };
  return (
    <details class="docs-entry" id={of.id} hidden={isHidden} onToggle={onToggle}>
      <Line of={of} />
      {wasOpened.value && (
        <div class="inside">
          {of.is === 'route' ? <RouteBody api={api} of={of} usual={usual} /> : <StreamBody api={api} of={of} />}
        </div>
      )}
    </details>
  );
};
