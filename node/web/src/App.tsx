// The frame around pages, and which page an address shows.
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { hasEnded } from './account';
import { place, type Routes, routeIn } from './address';
import { Back } from './Back';
import { ForYou } from './discovery/ForYou';
import { Trends } from './discovery/Trends';
import { Rail, Side, Top } from './frame';
import { later } from './later';
import { Links } from './links/Links';
import { Reporting } from './moderation/report';
import { NotFound } from './pages/NotFound';
import { Settings } from './pages/Settings';
import { Welcome } from './pages/Welcome';
import { Ghosts } from './parts/Ghosts';
import { People } from './people/PeoplePage';
import { Bookmarks } from './posts/Bookmarks';
import { Composing } from './posts/Compose';
import { Everyone, Home } from './posts/Home';
import { Sent } from './posts/Sent';
import { Tag } from './posts/Tag';
import { Enter } from './security/Enter';
import { Sessions } from './security/Sessions';
import { me } from './state';
import { texts } from './texts';

// Loaded when they are opened.
const notices = () => import('./notifications/pages');
const PostPage = later(async () => (await import('./posts/PostPage')).PostPage, <Ghosts count={1} />);
const Notifications = later(async () => (await notices()).Notifications, <Ghosts />);
const NotificationSettings = later(async () => (await notices()).NotificationSettings, <Ghosts />);

const people = () => import('./people/pages');
const Profile = later(async () => (await people()).Profile, <Ghosts />);
const FollowersPage = later(async () => (await people()).FollowersPage, <Ghosts />);
const FollowingPage = later(async () => (await people()).FollowingPage, <Ghosts />);
const Requests = later(async () => (await people()).Requests, <Ghosts />);
const Lists = later(async () => (await people()).Lists, <Ghosts />);
const ListPage = later(async () => (await people()).ListPage, <Ghosts />);
const ListMembers = later(async () => (await people()).ListMembers, <Ghosts />);
const EditProfile = later(async () => (await people()).EditProfile, <Ghosts />);
const Privacy = later(async () => (await people()).Privacy, <Ghosts />);
const Blocked = later(async () => (await people()).Blocked, <Ghosts />);
const Muted = later(async () => (await people()).Muted, <Ghosts />);
const Files = later(async () => (await people()).Files, <Ghosts />);
const MyData = later(async () => (await people()).MyData, <Ghosts />);
const Reactors = later(async () => (await people()).Reactors, <Ghosts />);

const account = () => import('./account-pages/pages');
const ChangeHandle = later(async () => (await account()).ChangeHandle, <Ghosts />);
const ChangePassword = later(async () => (await account()).ChangePassword, <Ghosts />);
const DeleteAccount = later(async () => (await account()).DeleteAccount, <Ghosts />);
const ResetCode = later(async () => (await account()).ResetCode, <Ghosts />);

const security = () => import('./security/pages');
const Security = later(async () => (await security()).Security, <Ghosts />);
const ProviderReturn = later(async () => (await security()).ProviderReturn);
const ForgotPassword = later(async () => (await security()).ForgotPassword);
const ResetPassword = later(async () => (await security()).ResetPassword);

const Chat = later(async () => (await import('./chat/Chat')).Chat, <Ghosts />);

const SearchPage = later(async () => (await import('./search/Page')).SearchPage, <Ghosts />);

/** Uploads go on while other pages are open. */
const isDriveLoaded = signal(false);
const drive = async () => {
  const pages = await import('./drive/pages');
  isDriveLoaded.value = true;
  return pages;
};
const DriveActivity = later(async () => (await drive()).Activity);
const Drive = later(async () => (await drive()).Drive, <Ghosts />);
const DriveLink = later(async () => (await drive()).LinkPage, <Ghosts />);
const Shared = later(async () => (await drive()).Shared, <Ghosts />);
const Trash = later(async () => (await drive()).Trash, <Ghosts />);
const Devices = later(async () => (await drive()).Devices, <Ghosts />);

const moderation = () => import('./moderation/pages');
const About = later(async () => (await moderation()).About, <Ghosts />);
const Join = later(async () => (await moderation()).Join, <Ghosts />);
const Queue = later(async () => (await moderation()).Queue, <Ghosts />);
const Accounts = later(async () => (await moderation()).Accounts, <Ghosts />);
const Invitations = later(async () => (await moderation()).Invitations, <Ghosts />);
const BarredTags = later(async () => (await moderation()).Tags, <Ghosts />);
const Log = later(async () => (await moderation()).Log, <Ghosts />);

const SEQ = /^[1-9]\d{0,14}$/;

const FOR_ALL: Routes<ComponentChildren> = {
  '/login': () => <Enter />,
  '/login/provider': () => <ProviderReturn />,
  '/join': () => <Join />,
  '/about': () => <About />,
  '/forgot-password': () => <ForgotPassword />,
  '/reset-password': () => <ResetPassword />,
  '/settings': () => <Settings />,
  '/reset-code': () => <ResetCode />,
  '/drive/link': () => <DriveLink />,
};
const FOR_ACCOUNTS: Routes<ComponentChildren> = {
  '/': () => <Home />,
  '/everyone': () => <Everyone />,
  '/notifications': () => <Notifications />,
  '/notifications/mentions': () => <Notifications key="mentions" onlyMentions />,
  '/notifications/settings': () => <NotificationSettings />,
  '/chat': () => <Chat pane="none" />,
  '/chat/new': () => <Chat pane="new" />,
  '/chat/channels': () => <Chat pane="channels" />,
  '/chat/:id': ({ id }) => <Chat pane="messages" id={id!} />,
  '/chat/:id/details': ({ id }) => <Chat pane="details" id={id!} />,
  '/chat/:id/pins': ({ id }) => <Chat pane="pins" id={id!} />,
  '/chat/:id/search': ({ id }) => <Chat pane="search" id={id!} />,
  '/chat/:id/messages/:seq': ({ id, seq }) =>
    SEQ.test(seq!) ? <Chat pane="messages" id={id!} sought={Number(seq)} /> : null,
  '/chat/:id/threads/:seq': ({ id, seq }) =>
    SEQ.test(seq!) ? <Chat pane="messages" id={id!} thread={Number(seq)} /> : null,
  '/drive': () => <Drive key={location.search} />,
  '/drive/shared': () => <Shared />,
  '/drive/trash': () => <Trash />,
  '/drive/devices': () => <Devices />,
  '/drive/webdav': () => <Devices />,
  '/people': () => <People />,
  '/people/requests': () => <Requests />,
  '/lists': () => <Lists />,
  '/lists/:list': ({ list }) => <ListPage key={list} list={list!} />,
  '/lists/:list/members': ({ list }) => <ListMembers key={list} list={list!} />,
  '/settings/profile': () => <EditProfile />,
  '/settings/handle': () => <ChangeHandle />,
  '/settings/password': () => <ChangePassword />,
  '/settings/deletion': () => <DeleteAccount />,
  '/settings/privacy': () => <Privacy />,
  '/settings/security': () => <Security />,
  '/settings/blocked': () => <Blocked />,
  '/settings/muted': () => <Muted />,
  '/settings/files': () => <Files />,
  '/settings/data': () => <MyData />,
  '/moderation': () => <Queue />,
  '/moderation/accounts': () => <Accounts />,
  '/moderation/invitations': () => <Invitations />,
  '/moderation/tags': () => <BarredTags />,
  '/moderation/log': () => <Log />,
  '/links': () => <Links />,
  '/sessions': () => <Sessions />,
  '/bookmarks': () => <Bookmarks />,
  '/for-you': () => <ForYou kind="posts" />,
  '/for-you/videos': () => <ForYou kind="videos" />,
  '/trends': () => <Trends />,
  '/u/:handle/followers': ({ handle }) => <FollowersPage key={handle} handle={handle!.toLowerCase()} />,
  '/u/:handle/following': ({ handle }) => <FollowingPage key={handle} handle={handle!.toLowerCase()} />,
  '/u/:handle/:post/likes': ({ handle, post }) => <Reactors key={post} handle={handle!} post={post!} reaction="like" />,
  '/u/:handle/:post/shares': ({ handle, post }) => (
    <Reactors key={post} handle={handle!} post={post!} reaction="share" />
  ),
};
/** Pages that visitors read without an account. They show an account more, so they wait until that is known. */
const PUBLIC: Routes<ComponentChildren> = {
  '/search': () => <SearchPage key={place.value.entry} />,
  '/tags/:tag': ({ tag }) => <Tag key={tag} tag={tag!} />,
  '/u/:handle': ({ handle }) => <Profile key={handle} handle={handle!.toLowerCase()} />,
  '/u/:handle/replies': ({ handle }) => <Profile key={handle} handle={handle!.toLowerCase()} tab="comments" />,
  '/u/:handle/media': ({ handle }) => <Profile key={handle} handle={handle!.toLowerCase()} tab="media" />,
  '/u/:handle/:post': ({ handle, post }) => <PostPage key={post} handle={handle!.toLowerCase()} post={post!} />,
};

const isPage = (path: string) => [FOR_ALL, FOR_ACCOUNTS, PUBLIC].some((it) => routeIn(it, path));

const Page = () => {
  const { path } = place.value;
  const forAll = routeIn(FOR_ALL, path);
  if (forAll) return <>{forAll}</>;
  if (me.value === undefined) return <Ghosts />;
  const forAccounts = routeIn(FOR_ACCOUNTS, path);
  if (!me.value && (forAccounts || hasEnded.value)) {
    return path === '/' && !hasEnded.value ? <Welcome /> : <Enter />;
  }
  return <>{forAccounts ?? routeIn(PUBLIC, path) ?? <NotFound />}</>;
};

export const App = () => {
  const main = useRef<HTMLElement>(null);
  const { entry, top } = place.value;
  const first = useRef(entry);
  useLayoutEffect(() => {
    if (entry === first.current && top === null) return;
    scrollTo(0, top ?? 0);
    // Screen readers begin at the start of the page, too.
    main.current?.focus({ preventScroll: true });
  }, [entry]);
  return (
    <div class="page">
      <a class="button jump" href="#main">
        {texts.value.skip}
      </a>
      <Top />
      <Rail key={`rail ${me.value?.user}`} />
      {/* Another account begins with other pages. */}
      <main class="frame" id="main" tabIndex={-1} ref={main} key={me.value?.user}>
        <Back isPage={isPage} />
        <Page />
      </main>
      <Side />
      {me.value && <Composing key={`compose ${me.value.user}`} />}
      {isDriveLoaded.value && place.value.path !== '/drive' && <DriveActivity isAway />}
      <Sent />
      <Reporting />
    </div>
  );
};
