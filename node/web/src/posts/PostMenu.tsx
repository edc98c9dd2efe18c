import { useSignal } from '@preact/signals';
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { call } from '../api/client';
import { later } from '../later';
import { report } from '../moderation/report';
import { copyText } from '../parts/clipboard';
import { Menu, type MenuItem } from '../parts/Menu';
import { Sure } from '../parts/Sure';
import { block, mute, readRelation, relationOf } from '../people/relation';
import { me } from '../state';
import { explain, texts } from '../texts';
import { addressOf } from './address';
import { pinList, removeEverywhere } from './lists';
import { announce } from './Sent';

const EditDialog = later(async () => (await import('./EditDialog')).EditDialog);

/** How long the menu waits for what its items depend on. It must open without a network too. */
const READ_TIMEOUT_MS = 500;

/** A post of the reader's own above the comments that are shown: its author may remove them. */
export const OwnPostAbove = createContext<Post['reply_to']>(null);

type Question = { title: string; text: string; action: string; work: () => Promise<unknown> };
type Ask = (what: Question | 'edit' | null) => () => void;

/** What one can do with a post, besides reacting to it. */
export const PostMenu = ({ post }: { post: Post }) => {
  const dialog = useSignal<Question | 'edit' | null>(null);
  const wasOpened = useSignal(false);
  const user = me.value?.user;
  const isOwn = post.author === user;
  const above = [post.reply_to, useContext(OwnPostAbove)].find((it) => it && it.author === user);
  const ask: Ask = (what) => () => {
    dialog.value = what;
  };
  const read = async () => {
    if (!user) return;
    const reading = isOwn ? pinList(user).refresh(true) : readRelation(post.author).catch(() => {});
    await Promise.race([reading, new Promise((resolve) => setTimeout(resolve, READ_TIMEOUT_MS))]);
    wasOpened.value = true;
  };
  const { copyLink, copied, postMenu } = texts.value;
  const copy = attempt(() => copyText(location.origin + addressOf(post)).then(() => announce(copied)));
  const items: MenuItem[] = [{ icon: 'link', text: copyLink, onChoose: copy }];
  if (wasOpened.value) items.push(...(isOwn ? authorItems(post, ask) : readerItems(post, above, ask)));
  const [asked, close] = [dialog.value, ask(null)];
  return (
    <>
      <Menu name={postMenu} look="plain tool" items={items} onOpen={read} />
      {asked === 'edit' ? (
        <EditDialog post={post} onClose={close} />
      ) : (
        asked && <Sure {...asked} onDelete={() => asked.work().then(close).then(focusPage)} onClose={close} />
      )}
    </>
  );
};

const attempt = (work: () => Promise<unknown>) => () => work().catch((error) => announce(explain(error)));

/** The post that had the focus is gone. */
const focusPage = () => document.getElementById('main')?.focus({ preventScroll: true });

function authorItems(post: Post, ask: Ask): MenuItem[] {
  const said = texts.value;
  const path = { post: post.post };
  const pins = pinList(post.author);
  const isPinned = pins.items.value.some((it) => it.post === post.post);
  const pin = attempt(async () => {
    await call(isPinned ? 'delete' : 'put', '/v2/me/pins/{post}', { path });
    if (isPinned) return pins.remove(post.post);
    pins.add({ ...post, share: null }, true);
    announce(said.pinned);
  });
  const work = () => call('delete', '/v2/posts/{post}', { path }).then(() => removeEverywhere(post.post));
  const question = { title: said.deletePost, text: said.deletePostSure, action: said.delete, work };
  const canPin = (!post.reply_to || post.reply_to.author === post.author) && post.visibility !== 'mentioned';
  return [
    ...(canPin ? [{ icon: 'pin', text: isPinned ? said.unpinPost : said.pinPost, onChoose: pin } as const] : []),
    { icon: 'edit', text: said.editPost, onChoose: ask('edit') },
    { icon: 'delete', text: said.deletePost, isDanger: true, onChoose: ask(question) },
  ];
}

function readerItems({ author, handle, post }: Post, above: Post['reply_to'], ask: Ask): MenuItem[] {
  const said = texts.value;
  const unmute = attempt(() => mute(author, false));
  const muteNow = attempt(async () => {
    await mute(author, true);
    announce(said.hasMuted(handle), { text: said.undo, run: unmute });
    focusPage();
  });
  const title = said.blockUser(handle);
  const question = { title, text: said.blockSure, action: title, work: () => block(author, true) };
  const items: MenuItem[] = [
    relationOf(author).value?.is_muted
      ? { icon: 'mute', text: said.unmuteUser(handle), onChoose: unmute }
      : { icon: 'mute', text: said.muteUser(handle), onChoose: muteNow },
    { icon: 'block', text: title, isDanger: true, onChoose: ask(question) },
    { icon: 'report', text: said.report, isDanger: true, onChoose: () => report({ post: { author, post } }) },
  ];
  if (!above) return items;
  const path = { user: above.author, post: above.post, comment: post };
  const work = () =>
    call('delete', '/v2/users/{user}/posts/{post}/comments/{comment}', { path }).then(() => removeEverywhere(post));
  const removal = { title: said.removeComment, text: said.removeCommentSure, action: said.removeComment, work };
  return [...items, { icon: 'delete', text: said.removeComment, isDanger: true, onChoose: ask(removal) }];
}
