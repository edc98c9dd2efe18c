// What visitors of a link see. They need no account.
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { isPassing, Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { Empty } from '../parts/Empty';
import { CurrentPassword } from '../parts/fields';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { me, UNLOCKED_LINK } from '../state';
import { useTitle } from '../title';
import { Browser } from './Browser';
import { Form } from './parts';
import { linkAddress, linkIn } from './rules';
import { texts } from './texts';
import { usePages } from './usePages';

export const LinkPage = () => {
  const fragment = useSignal(location.hash);
  useEffect(() => {
    const onChange = () => {
      // The button that skips to the content must not take the key out of the address.
      if (location.hash === '#main') history.replaceState(history.state, '', fragment.value);
      else fragment.value = location.hash;
    };
    addEventListener('hashchange', onChange);
    return () => removeEventListener('hashchange', onChange);
  }, []);
  const { key, path } = linkIn(fragment.value);
  return <Link key={`${me.value?.user} ${key}`} link={key} path={path} />;
};

const Link = ({ link, path }: { link: string; path: string }) => {
  // The tab keeps the unlocked key, so that the address never works without the password.
  const stored = UNLOCKED_LINK + link;
  const { pages, error, reload } = usePages(async () => {
    const share = sessionStorage.getItem(stored) ?? link;
    await call('get', '/v2/drive/entry', { query: { share } });
    return { share, next: null };
  });
  const unlock = async (password: string) => {
    const { share } = await call('post', '/v2/drive/unlock', { body: { share: link, password }, key: null });
    sessionStorage.setItem(stored, share);
    await reload();
  };
  const share = pages.value?.[0]?.share;
  if (!share) return <Closed error={error.value} onUnlock={unlock} onRetry={reload} />;
  return (
    <>
      <div class="drive-top">
        <h1 class="title">{texts.value.sharedWithYou}</h1>
      </div>
      <Browser key={path} at={{ share, path }} addressOf={(it) => linkAddress(link, it)} isLink />
    </>
  );
};

type ClosedProps = { error: unknown; onUnlock: (password: string) => Promise<void>; onRetry: () => void };

const Closed = ({ error, onUnlock, onRetry }: ClosedProps) => {
  const said = texts.value;
  useTitle(said.sharedWithYou);
  if (!error) return <Ghosts />;
  if (isPassing(error) || !(error instanceof Refusal) || error.status >= 500) {
    return <Problem error={error} onRetry={onRetry} />;
  }
  if (error.code !== 'drive_link_password') {
    return (
      <Empty title={error.code === 'drive_link_expired' ? said.linkExpired : said.linkGone} isPage>
        <p>{said.askForLink}</p>
      </Empty>
    );
  }
  return (
    <>
      <h1 class="title">{said.needsPassword}</h1>
      <div class="drive-fields">
        <Form action={said.open} onSubmit={(field) => onUnlock(field('password'))}>
          <CurrentPassword />
        </Form>
      </div>
    </>
  );
};
