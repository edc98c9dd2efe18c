// The pages of chat: the list of conversations, and a pane beside it or, on a phone, in its place.
import { useSignal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { hasRole } from 'roost-sdk';
import { report } from '../moderation/report';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { PendingBubble } from './Bubble';
import { Channels } from './Channels';
import { conversations, unreadInChat } from './conversations';
import { Details } from './Details';
import { Join } from './Join';
import { List } from './List';
import { Messages } from './Messages';
import { New } from './New';
import { Pins } from './Pins';
import { excerptOf, Head, nameOf } from './parts';
import { Search } from './Search';
import { texts } from './texts';
import type { Message } from './types';
import '../style/chat.css';

type OpenProps = { pane: 'messages' | 'details' | 'pins' | 'search'; id: string; thread?: number; sought?: number };

export const Chat = (props: { pane: 'none' | 'new' | 'channels' } | OpenProps) => (
  <div class={props.pane === 'none' ? 'chat' : 'chat has-pane'}>
    <List open={'id' in props ? props.id : null} />
    <div class="chat-pane">
      {props.pane === 'none' && <NoneOpen />}
      {props.pane === 'new' && <New />}
      {props.pane === 'channels' && <Channels />}
      {'id' in props && <Open key={props.id} {...props} />}
    </div>
  </div>
);

const NoneOpen = () => {
  useTitle(common.value.chat, unreadInChat.value > 0);
  return conversations().listed.value.length > 0 && <Empty title={texts.value.choose} />;
};

const Open = ({ pane, id, thread, sought }: OpenProps) => {
  const all = conversations();
  const conversation = all.known.value.get(id);
  const refresh = () => all.refresh(id);
  useEffect(refresh, [pane]);
  const shown = useSignal<readonly Message[]>([]);
  const leftovers = (
    <>
      <Reportable id={id} shown={shown.value} />
      <Unsent id={id} />
    </>
  );
  if (conversation) {
    if (!hasRole(conversation, 'member'))
      return (
        <>
          <Join conversation={conversation} />
          {leftovers}
        </>
      );
    if (pane === 'details') return <Details conversation={conversation} />;
    if (pane === 'pins') return <Pins conversation={conversation} />;
    if (pane === 'search') return <Search conversation={conversation} />;
    return (
      <Messages
        key={`${thread} ${sought}`}
        conversation={conversation}
        thread={thread ?? null}
        sought={sought ?? null}
        onClose={(it) => {
          shown.value = it;
        }}
      />
    );
  }
  const waiting = all.problem.value ? <Problem error={all.problem.value} onRetry={refresh} /> : <Ghosts />;
  return (
    <>
      <Head title={common.value.chat} back="/chat" />
      {conversation === undefined ? (
        waiting
      ) : (
        <Empty title={texts.value.unknown}>
          <p>{texts.value.unknownMore}</p>
        </Empty>
      )}
      {leftovers}
    </>
  );
};

/** The messages of others that were open when the user was removed, so that the user can still report them. */
const Reportable = ({ id, shown }: { id: string; shown: readonly Message[] }) => {
  const isOpen = useSignal(false);
  const others = shown.filter((it) => it.state === 'visible' && it.author?.user !== conversations().user);
  if (!others.length) return null;
  return (
    <details
      class="chat-reportable"
      onToggle={({ currentTarget }) => {
        isOpen.value = currentTarget.open;
      }}
    >
      <summary>{texts.value.reportShown}</summary>
      <ul>
        {isOpen.value &&
          others.toReversed().map((it) => (
            <li key={it.seq}>
              <p>
                <b dir="auto">{nameOf(it.author)}</b> <bdi>{excerptOf(it)}</bdi>
              </p>
              <button
                type="button"
                class="button"
                onClick={() => report({ message: { conversation: id, seq: it.seq } })}
              >
                {common.value.report}
              </button>
            </li>
          ))}
      </ul>
    </details>
  );
};

/** The unsent messages of a conversation that cannot be read, as after a reload without a network. */
const Unsent = ({ id }: { id: string }) => {
  const history = useMemo(() => conversations().history(id), []);
  const pending = history.pending.value;
  if (!pending.length) return null;
  return (
    <div class="chat-history">
      <div>
        <ul>
          {pending.map((it) => (
            <PendingBubble key={it.message.client_id} pending={it} history={history} />
          ))}
        </ul>
      </div>
    </div>
  );
};
