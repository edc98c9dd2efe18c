// Follows a channel, and shows each thing that comes.
import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { follow, type Heard } from '../console/follow';
import type { Stream } from './entries';
import { texts } from './texts';
import { token } from './Who';

const LINES_MAX = 200;

function lineOf(it: Heard) {
  const said = texts.value;
  switch (it.is) {
    case 'connecting':
      return said.connecting;
    case 'following':
      return it.offset === null ? said.following : said.followingFrom(it.offset);
    case 'news':
      return `${it.offset === null ? '' : `${it.offset}: `}${JSON.stringify(it.data, null, 2)}`;
    case 'refused':
      return said.refused(it.reason, it.code);
  }
}

export const Follow = ({ stream }: { stream: Stream }) => {
  const [key, lines, isOn] = [useSignal(''), useSignal<string[]>([]), useSignal(false)];
  const [stop, log] = [useRef(() => {}), useRef<HTMLPreElement>(null)];
  useEffect(() => () => stop.current(), []);
  useEffect(() => {
    if (log.current) log.current.scrollTop = log.current.scrollHeight;
  }, [lines.value]);
  const say = (line: string) => {
    lines.value = [...lines.value.slice(1 - LINES_MAX), line];
  };
  const toggle = (event: SubmitEvent) => {
    event.preventDefault();
    isOn.value = !isOn.value;
    if (!isOn.value) {
      stop.current();
      return say(texts.value.stopped);
    }
    lines.value = [];
    const name = stream.channel.key ? `${stream.kind}:${key.value.trim()}` : stream.channel.name;
    stop.current = follow(name, token.value, (it) => {
      say(lineOf(it));
      if (it.is === 'refused') isOn.value = false;
    });
  };
  const said = texts.value;
  return (
    <form class="try" onSubmit={toggle} aria-label={`${said.followLive}: ${stream.kind}`}>
      <h3>{said.followLive}</h3>
      {stream.channel.key && (
        <label class="field">
          <code>{stream.kind}:</code>
          <input
            name="key"
            required
            autocomplete="off"
            spellcheck={false}
            value={key.value}
            onInput={(it) => {
              key.value = it.currentTarget.value;
            }}
          />
        </label>
      )}
      <button class={isOn.value ? 'button' : 'button primary'}>{isOn.value ? said.stop : said.follow}</button>
      {lines.value.length > 0 && (
        <pre ref={log} tabIndex={0} role="log" aria-label={stream.channel.name}>
          {lines.value.join('\n')}
        </pre>
      )}
    </form>
  );
};
