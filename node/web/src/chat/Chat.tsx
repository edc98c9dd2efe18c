// The pages of chat: the list of conversations, and a pane beside it or, on a phone, in its place.
import { useEffect, useMemo } from 'preact/hooks';
import { hasRole } from 'roost-sdk';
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
import { Head } from './parts';
import { Search } from './Search';
import { texts } from './texts';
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
  if (conversation) {
    if (!hasRole(conversation, 'member')) return <Join conversation={conversation} />;
    if (pane === 'details') return <Details conversation={conversation} />;
    if (pane === 'pins') return <Pins conversation={conversation} />;
    if (pane === 'search') return <Search conversation={conversation} />;
    return (
      <Messages
        key={`${thread} ${sought}`}
        conversation={conversation}
        thread={thread ?? null}
        sought={sought ?? null}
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
      <Unsent id={id} />
    </>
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
