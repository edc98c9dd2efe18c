import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { unreadOf } from 'roost-sdk';
import { draft } from '../drafts';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { type Presence, usePresence } from '../presence/usePresence';
import { ago, texts as common, short } from '../texts';
import { conversations } from './conversations';
import { Emblem, excerptOf, nameOf, titleOf } from './parts';
import { byCategory } from './rules';
import { texts } from './texts';
import type { Conversation } from './types';

const PAGE_ROWS = 50;

/** The user's conversations and invitations. */
export const List = ({ open }: { open: string | null }) => {
  const { listed, isLoaded, hasEarlier, problem, readEarlier, refreshAll } = conversations();
  const rows = useSignal(PAGE_ROWS);
  const requests = listed.value.filter((it) => it.is_request);
  // An invitation puts no heading of its sender's choice into the list.
  const isFiled = (it: Conversation) => it.category && it.role !== 'invited';
  const others = listed.value.filter((it) => !it.is_request && !isFiled(it));
  const shown = others.slice(0, rows.value);
  const presences = usePresence(shown.flatMap((it) => it.peer?.user ?? []));
  const said = texts.value;
  // No event tells of blocks and mutes, or of new names in groups.
  useEffect(refreshAll, []);
  return (
    <section class="chat-list" aria-label={said.conversations}>
      <header>
        <h1>{common.value.chat}</h1>
        <a class="plain tool" href="/chat/channels" aria-label={said.publicChannels} title={said.publicChannels}>
          <Icon name="channel" />
        </a>
        <a class="button round" href="/chat/new" aria-label={said.newConversation} title={said.newConversation}>
          <Icon name="add" />
        </a>
      </header>
      <Problem error={problem.value} onRetry={refreshAll} />
      <Refused open={open} />
      {requests.length > 0 && (
        <details class="chat-requests" open={requests.some((it) => it.conversation === open)}>
          <summary>{said.requests(requests.length)}</summary>
          <ul class="chat-rows">
            {requests.map((it) => (
              <Row key={it.conversation} of={it} isOpen={it.conversation === open} presence={undefined} />
            ))}
          </ul>
        </details>
      )}
      {byCategory(listed.value.filter(isFiled)).map(([name, members]) => (
        <Category key={name} name={name} members={members} open={open} />
      ))}
      <ul class="chat-rows">
        {shown.map((it) => (
          <Row
            key={it.conversation}
            of={it}
            isOpen={it.conversation === open}
            presence={presences.get(it.peer?.user ?? '')}
          />
        ))}
      </ul>
      {(others.length > shown.length || hasEarlier.value) && (
        <button
          type="button"
          class="button chat-more"
          onClick={() => {
            rows.value += PAGE_ROWS;
            if (rows.value > others.length) readEarlier();
          }}
        >
          {common.value.showMore}
        </button>
      )}
      {!isLoaded.value && !problem.value && <Ghosts />}
      {isLoaded.value && listed.value.length === requests.length && (
        <Empty title={said.none}>
          <p>{said.noneMore}</p>
          <a class="button primary" href="/chat/new">
            {said.newConversation}
          </a>
        </Empty>
      )}
    </section>
  );
};

/** Leads to the refused messages of other conversations than the open one, also of those that have left the list. */
const Refused = ({ open }: { open: string | null }) => (
  <>
    {conversations()
      .outbox.entries.value.filter((it) => it.error && it.conversation !== open)
      .map(({ conversation, message }) => (
        <a key={message.client_id} class="chat-refused" href={`/chat/${conversation}`}>
          <b>{texts.value.notSent}</b> <bdi>{excerptOf(message)}</bdi>
        </a>
      ))}
  </>
);

type CategoryProps = { name: string; members: readonly Conversation[]; open: string | null };

/** Conversations under a heading. While it is collapsed, it shows only the open one and those with news. */
const Category = ({ name, members, open }: CategoryProps) => {
  const isCollapsed = draft(`chat collapsed ${name}`, false);
  const hasNews = (it: Conversation) => (it.is_muted ? it.counts?.mentions : unreadOf(it, conversations().user));
  const shown = members.filter((it) => !isCollapsed.value || it.conversation === open || hasNews(it));
  return (
    <div class="chat-category">
      <button
        type="button"
        class="plain"
        aria-expanded={!isCollapsed.value}
        onClick={() => {
          isCollapsed.value = !isCollapsed.value;
        }}
      >
        <Icon name="next" />
        <bdi>{name}</bdi>
      </button>
      <ul class="chat-rows">
        {shown.map((it) => (
          <Row key={it.conversation} of={it} isOpen={it.conversation === open} presence={undefined} />
        ))}
      </ul>
    </div>
  );
};

const Row = ({ of, isOpen, presence }: { of: Conversation; isOpen: boolean; presence: Presence | undefined }) => {
  const unread = of.is_request ? 0 : unreadOf(of, conversations().user);
  const mentions = of.is_request ? 0 : (of.counts?.mentions ?? 0);
  return (
    <li>
      <a href={`/chat/${of.conversation}`} aria-current={isOpen || undefined}>
        <Emblem of={of} presence={presence} />
        <div>
          <b>
            <bdi>{titleOf(of)}</bdi>
          </b>
          <time dateTime={of.active_at}>{ago(of.active_at)}</time>
        </div>
        <div>
          <p>
            <Latest of={of} />
          </p>
          {of.is_muted && (
            <span role="img" aria-label={texts.value.muted}>
              <Icon name="mute" />
            </span>
          )}
          {mentions > 0 && (
            <span class="tally" role="img" aria-label={texts.value.mentions(mentions)}>
              @
            </span>
          )}
          {unread > 0 && (
            <span class={of.is_muted ? 'tally is-muted' : 'tally'} role="img" aria-label={common.value.unread(unread)}>
              {short(unread)}
            </span>
          )}
        </div>
      </a>
    </li>
  );
};

const Latest = ({ of: { role, latest, kind } }: { of: Conversation }) => {
  const { invitation, noMessages, you } = texts.value;
  if (role === 'invited') return <strong>{invitation}</strong>;
  if (!latest) return noMessages;
  const isOwn = latest.author?.user === conversations().user;
  const isNamed = latest.state === 'visible' && (isOwn || kind !== 'direct');
  return (
    <>
      {isNamed && (
        <>
          <bdi>{isOwn ? you : nameOf(latest.author)}</bdi>:{' '}
        </>
      )}
      <bdi>{excerptOf(latest)}</bdi>
    </>
  );
};
