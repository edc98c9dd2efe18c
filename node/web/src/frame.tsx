// What stands around every page.
import { place } from './address';
import { connection } from './api/client';
import { unreadInChat } from './chat/conversations';
import { TrendingTags } from './discovery/TrendingTags';
import { useIsModerator } from './moderation/SiteLinks';
import { unseen } from './notifications/unread';
import { Looks } from './pages/Settings';
import { Perched } from './parts/Bird';
import { Icon, type IconName } from './parts/Icon';
import { Suggested } from './people/Suggested';
import { ComposeButton } from './posts/Compose';
import { siteName } from './siteName';
import { me } from './state';
import { texts } from './texts';

/** The site's name. On phones it also leads to search, the drive and the settings, for which the bottom bar has no room. */
export const Top = () => (
  <header class="top">
    <a class="name" href="/">
      <Perched />
      <span>{siteName}</span>
    </a>
    <Connection />
    <a class="plain narrow-only" href="/search" aria-label={texts.value.search}>
      <Icon name="search" />
    </a>
    {me.value && (
      <a class="plain narrow-only" href="/drive" aria-label={texts.value.drive}>
        <Icon name="drive" />
      </a>
    )}
    {me.value && (
      <a class="plain narrow-only" href="/settings" aria-label={texts.value.settings}>
        <Icon name="settings" />
      </a>
    )}
  </header>
);

/** Whether what one sees is live. */
const Connection = () => (
  <p class={`state ${connection.value}`} role="status">
    {texts.value[connection.value === 'closed' ? 'offline' : connection.value]}
  </p>
);

/** The entries of pages whose address does not begin with that of their entry. */
const ENTRIES: Record<string, string> = {
  'for-you': '/',
  everyone: '/',
  trends: '/',
  lists: '/people',
  sessions: '/settings',
};

/** Whether an entry leads to this page, or to one above it. */
function currentOf(address: string, path: string) {
  if (path === address) return 'page';
  if (ENTRIES[path.split('/')[1]!] === address) return 'true';
  return address !== '/' && path.startsWith(`${address}/`) ? 'true' : undefined;
}

type Item = [address: string, icon: IconName, text: string, look?: 'wide-only'];

export const Rail = () => {
  const said = texts.value;
  const { path } = place.value;
  const account = me.value;
  const moderation: Item[] = useIsModerator() ? [['/moderation', 'role', said.moderation, 'wide-only']] : [];
  const items: Item[] = account
    ? [
        ['/', 'home', said.home],
        ['/search', 'search', said.search, 'wide-only'],
        ['/notifications', 'bell', said.notifications],
        ['/chat', 'chat', said.chat],
        ['/people', 'people', said.people],
        ['/bookmarks', 'bookmark', said.bookmarks, 'wide-only'],
        ['/drive', 'drive', said.drive, 'wide-only'],
        ['/links', 'link', said.links, 'wide-only'],
        [`/u/${account.handle}`, 'user', said.profile],
        ...moderation,
        ['/settings', 'settings', said.settings, 'wide-only'],
      ]
    : [
        ['/', 'home', said.home],
        ['/search', 'search', said.search, 'wide-only'],
        ['/login', 'enter', said.logIn],
        ['/settings', 'settings', said.settings],
      ];
  return (
    <nav class="rail" aria-label={said.mainMenu}>
      {items.map(([address, icon, text, look]) => (
        <a key={address} class={look} href={address} aria-current={currentOf(address, path)}>
          <Icon name={icon} />
          {text}
          {icon === 'bell' && <Unread count={unseen.value} />}
          {icon === 'chat' && <Unread count={unreadInChat.value} />}
        </a>
      ))}
      {me.value && <ComposeButton />}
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
    {me.value && isWide.matches && place.value.path !== '/trends' && <TrendingTags most={TAGS_MAX} />}
    {me.value
      ? isWide.matches && place.value.path !== '/people' && <Suggested key={place.value.path} />
      : place.value.path !== '/settings' && <Looks place="side" />}
    <p>
      <a href="/about">{texts.value.aboutSite}</a>
    </p>
  </aside>
);

const TAGS_MAX = 5;
const isWide = matchMedia('(min-width: 64rem)');
