// Small parts that the panes of chat share.
import type { ComponentChildren } from 'preact';
import { Face } from '../parts/Face';
import { Icon } from '../parts/Icon';
import { addressOf } from '../pictures/address';
import type { Presence } from '../presence/usePresence';
import { useTitle } from '../title';
import { unreadInChat } from './conversations';
import { unformatted } from './format';
import { isSendKey } from './rules';
import { texts } from './texts';
import type { Conversation, Message, User } from './types';

export const NAME_CHARACTERS_MAX = 100;

export const nameOf = (user: User | null | undefined) =>
  user ? user.display_name || user.handle : texts.value.deletedAccount;
export const titleOf = ({ name, peer }: Conversation) => name ?? nameOf(peer);

/** What stands for a message in one line. */
export const excerptOf = ({ state, body, files }: Message) =>
  state === 'visible' ? unformatted(body) || texts.value.files(files.length) : texts.value.states[state];

export const isTouched = matchMedia('(pointer: coarse)');

/** Enter submits the form of a text, except on touch screens: their keyboards have no other way to break a line. */
export function submitOnEnter(event: KeyboardEvent) {
  if (!isSendKey(event) || isTouched.matches) return;
  event.preventDefault();
  (event.currentTarget as HTMLTextAreaElement).form!.requestSubmit();
}

/** A dot for a user who is online, a ring for one who is away. */
export const Dot = ({ presence }: { presence: Presence | undefined }) =>
  presence &&
  presence.status !== 'offline' && (
    <span class={`presence ${presence.status}`} role="img" aria-label={texts.value.statuses[presence.status]} />
  );

const ICONS = { direct: 'user', group: 'people', channel: 'channel' } as const;

/** The picture of a conversation. */
export const Emblem = ({
  of: { peer, kind, picture },
  presence,
}: {
  of: Conversation;
  presence?: Presence | undefined;
}) => (
  <span class="emblem">
    {peer ? <Face {...peer} /> : <Icon name={ICONS[kind]} />}
    {picture && (
      <img
        key={picture.file}
        src={addressOf(picture.owner, picture.file, 'avatar')}
        alt=""
        onError={(event) => {
          event.currentTarget.hidden = true;
        }}
      />
    )}
    <Dot presence={presence} />
  </span>
);

type HeadProps = {
  title: string;
  back: string;
  emblem?: ComponentChildren;
  note?: string;
  children?: ComponentChildren;
};

/** The top of a pane. It names the browser's tab, too. */
export const Head = ({ title, back, emblem, note, children }: HeadProps) => {
  useTitle(title, unreadInChat.value > 0);
  return (
    <header class="chat-head">
      <a class="plain tool" href={back} aria-label={texts.value.back}>
        <Icon name="back" />
      </a>
      {emblem}
      <div>
        <h1>
          <bdi>{title}</bdi>
        </h1>
        {note && <p>{note}</p>}
      </div>
      {children}
    </header>
  );
};

type NameProps = { action: string; isBusy: boolean; onSubmit: (name: string) => void };

/** Asks for the name of a group or a channel. */
export const NameForm = ({ action, isBusy, onSubmit }: NameProps) => (
  <form
    class="chat-name"
    onSubmit={(event) => {
      event.preventDefault();
      onSubmit(String(new FormData(event.currentTarget).get('name')).trim());
    }}
  >
    <label class="field">
      {texts.value.name}
      <input name="name" dir="auto" required autocomplete="off" maxLength={NAME_CHARACTERS_MAX} />
    </label>
    <button type="submit" class="button primary" disabled={isBusy}>
      {action}
    </button>
  </form>
);
