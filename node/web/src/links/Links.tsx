import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../api/client';
import { CopyButton } from '../parts/CopyButton';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { Sure } from '../parts/Sure';
import { useWork } from '../parts/work';
import { ago, texts } from '../texts';
import { useTitle } from '../title';
import { Visits } from './Visits';

type Link = Schemas['LinkView'];

const PAGE = 50;
const addressOf = (link: Link) => location.origin + link.path;
const shownAddress = (link: Link) => location.host + link.path;

/** Short links: making, copying and deleting them, and who has followed them. */
export const Links = () => {
  const links = useSignal<readonly Link[]>([]);
  const next = useSignal<string | null | undefined>(undefined);
  const { isBusy, error, run } = useWork();
  const said = texts.value;
  useTitle(said.links);

  const more = () =>
    run(async () => {
      const cursor = next.value;
      const page = await call('get', '/v2/me/links', { query: { limit: PAGE, ...(cursor && { cursor }) } });
      links.value = [...links.value, ...page.items];
      next.value = page.next ?? null;
    });
  useEffect(() => void more(), []);

  const remove = (code: string) => {
    links.value = links.value.filter((it) => it.code !== code);
  };
  return (
    <>
      <h1 class="title">{said.links}</h1>
      <p class="intro">{said.linksIntro}</p>
      <Maker
        onMade={(link) => {
          links.value = [link, ...links.value];
        }}
      />
      <ul class="links">
        {links.value.map((it) => (
          <Row key={it.code} link={it} onDeleted={() => remove(it.code)} />
        ))}
      </ul>
      {isBusy.value && <Ghosts count={links.value.length ? 1 : 3} />}
      <Problem error={error.value} onRetry={more} />
      {next.value === null && !links.value.length && (
        <Empty title={said.noLinks}>
          <p>{said.noLinksMore}</p>
        </Empty>
      )}
      {next.value && !isBusy.value && (
        <button type="button" class="button wide" onClick={more}>
          {said.showMore}
        </button>
      )}
    </>
  );
};

const Maker = ({ onMade }: { onMade: (link: Link) => void }) => {
  const made = useSignal<Link | null>(null);
  const { isBusy, error, run } = useWork();
  const said = texts.value;
  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const fields = new FormData(form);
    const code = String(fields.get('code')).trim();
    void run(async () => {
      made.value = null;
      const url = String(fields.get('url')).trim();
      const link = await call('post', '/v2/me/links', { body: { url, ...(code && { code }) } });
      made.value = link;
      onMade(link);
      form.reset();
    });
  };
  return (
    <form class="maker" onSubmit={send}>
      <label class="field">
        {said.linkTo}
        <input name="url" type="url" inputMode="url" placeholder="https://" maxLength={2_048} required />
        <small>{said.linkToHint}</small>
      </label>
      <label class="field">
        {said.linkCode}
        <input name="code" pattern="[A-Za-z0-9_\-]{1,64}" autocapitalize="none" spellcheck={false} autocomplete="off" />
        <small>{said.linkCodeHint}</small>
      </label>
      <button type="submit" class="button primary" disabled={isBusy}>
        {said.shorten}
      </button>
      <Problem error={error.value} />
      <div role="status" class="made">
        {made.value && (
          <>
            <span>{said.linkMade}</span>
            <a href={made.value.path} target="_blank" rel="noopener">
              {shownAddress(made.value)}
            </a>
            <CopyButton text={addressOf(made.value)} name={said.copyOf(made.value.path)} label={said.copy} />
          </>
        )}
      </div>
    </form>
  );
};

const Row = ({ link, onDeleted }: { link: Link; onDeleted: () => void }) => {
  const isOpen = useSignal(false);
  const isAsking = useSignal(false);
  const said = texts.value;
  const remove = async () => {
    await call('delete', '/v2/me/links/{code}', { path: { code: link.code } });
    onDeleted();
  };
  return (
    <li>
      <div class="what">
        <a href={link.path} target="_blank" rel="noopener">
          {shownAddress(link)}
        </a>
        <p title={link.url}>{link.url.replace(/^https?:\/\//, '')}</p>
      </div>
      <div class="does">
        <button
          type="button"
          class="plain"
          aria-expanded={isOpen.value}
          onClick={() => {
            isOpen.value = !isOpen.value;
          }}
        >
          <Icon name="chart" />
          {said.visits(link.visits)}
        </button>
        <time dateTime={link.created_at}>{ago(link.created_at)}</time>
        <CopyButton text={addressOf(link)} name={said.copyOf(link.path)} />
        <button
          type="button"
          class="plain"
          aria-label={said.deleteOf(link.path)}
          onClick={() => {
            isAsking.value = true;
          }}
        >
          <Icon name="delete" />
        </button>
      </div>
      {isOpen.value && <Visits link={link} />}
      {isAsking.value && (
        <Sure
          title={said.deleteLink}
          text={said.deleteLinkSure(link.path)}
          onDelete={remove}
          onClose={() => {
            isAsking.value = false;
          }}
        />
      )}
    </li>
  );
};
