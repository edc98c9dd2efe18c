// What stands around every page.
import { useEffect } from 'preact/hooks';
import { place } from './address';
import { connection } from './api/live';
import { unreadInChat } from './chat/conversations';
import { following } from './following';
import { unread } from './notifications/unread';
import { Looks } from './pages/Settings';
import { Icon, type IconName } from './parts/Icon';
import { Person } from './parts/Person';
import { publicList } from './posts/lists';
import { TrendingTags } from './posts/TrendingTags';
import { me } from './state';
import { texts } from './texts';

/** Whether what one sees is live. */
export const Connection = () => (
  <p class={`state ${connection.value}`} role="status">
    {texts.value[connection.value]}
  </p>
);

/** Whether an entry leads to this page, or to one above it. */
function currentOf(address: string, path: string) {
  if (path === address) return 'page';
  return address !== '/' && path.startsWith(`${address}/`) ? 'true' : undefined;
}

type Item = [address: string, icon: IconName, text: string];

export const Rail = () => {
  const said = texts.value;
  const { path } = place.value;
  const account = me.value;
  const items: Item[] = account
    ? [
        ['/', 'home', said.home],
        ['/notifications', 'bell', said.notifications],
        ['/chat', 'chat', said.chat],
        ['/people', 'people', said.people],
        ['/links', 'link', said.links],
        [`/u/${account.handle}`, 'user', said.profile],
        ['/settings', 'settings', said.settings],
      ]
    : [
        ['/', 'home', said.home],
        ['/login', 'enter', said.logIn],
        ['/settings', 'settings', said.settings],
      ];
  return (
    <nav class="rail" aria-label={said.mainMenu}>
      {items.map(([address, icon, text]) => (
        <a key={address} href={address} aria-current={currentOf(address, path)}>
          <Icon name={icon} />
          {text}
          {icon === 'bell' && <Unread count={unread.value} />}
          {icon === 'chat' && <Unread count={unreadInChat.value} />}
        </a>
      ))}
    </nav>
  );
};

const SHOWN_MAX = 99;

const Unread = ({ count }: { count: number }) =>
  count > 0 && (
    <>
      <b class="pip" aria-hidden="true">
        {count > SHOWN_MAX ? `${SHOWN_MAX}+` : count}
      </b>
      <span class="unseen">, {texts.value.unread(count)}</span>
    </>
  );

/** What wide screens have room for. */
export const Side = () => (
  <aside class="side" aria-label={texts.value.aside}>
    {me.value && isWide.matches && place.value.path !== '/trends' && <TrendingTags most={AROUND_MAX} />}
    {me.value ? <Around /> : place.value.path !== '/settings' && <Looks place="side" />}
    <p>
      <a href="/docs">{texts.value.docs}</a>
      <a href="/console">{texts.value.console}</a>
    </p>
  </aside>
);

const AROUND_MAX = 5;
const isWide = matchMedia('(min-width: 64rem)');

/** Who posts now and is not followed yet. */
const Around = () => {
  const list = publicList();
  const known = following.value;
  useEffect(() => {
    if (isWide.matches) void list.more();
  }, [list]);
  if (!known) return null;
  const authors = new Set(list.items.value.map((it) => it.author));
  const strangers = [...authors].filter((it) => it !== me.value?.user && !known.includes(it)).slice(0, AROUND_MAX);
  if (!strangers.length) return null;
  return (
    <section class="around">
      <h2>{texts.value.postingNow}</h2>
      {strangers.map((it) => (
        <Person key={it} user={it} />
      ))}
    </section>
  );
};
