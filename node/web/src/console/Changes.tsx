import { clockTime } from './format';
import { listOf } from './Health';
import type { Change } from './memory';
import { changes } from './session';
import { texts } from './texts';

function textOf(it: Change) {
  const said = texts.value;
  if (it.is !== 'led')
    return { came: said.came, up: said.isUp, slow: said.isSlow, down: said.isDown, restarted: said.restarted }[it.is](
      it.node,
    );
  const [shards, leader] = [listOf(it.shards), it.leader ?? said.nobody];
  return it.isAgain ? said.ledAgain(shards, leader) : said.led(shards, leader, it.before ?? said.nobody);
}

// The newest first.
export const Changes = () => (
  <section class="changes" aria-labelledby="changes">
    <h2 id="changes">
      {texts.value.changes} <small>{texts.value.since}</small>
    </h2>
    {changes.value.length === 0 ? (
      <p class="desk-nothing">{texts.value.none}</p>
    ) : (
      <ol tabIndex={0} aria-labelledby="changes">
        {changes.value.map((it) => (
          <li key={it.key}>
            <time dateTime={new Date(it.at).toISOString()}>{clockTime(it.at)}</time>
            {textOf(it)}
          </li>
        ))}
      </ol>
    )}
  </section>
);
