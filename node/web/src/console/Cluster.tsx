// The first page of the console: the cluster as it is now.
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { Choice } from '../parts/Choice';
import { Cards } from './Cards';
import { Changes } from './Changes';
import { Health, sentenceOf, Totals } from './Health';
import { Hot } from './Hot';
import { Nodes } from './Nodes';
import { LostQuorum, NoStatus } from './Notices';
import { silentMs, status } from './session';
import { isShardMeant, Shards } from './Shards';
import { isNodeTroubled, type NodeLine, namesOf, type Status } from './status';
import { texts } from './texts';

const isNodeMeant = (it: NodeLine, wanted: string, onlyTroubled: boolean) =>
  (!onlyTroubled || isNodeTroubled(it)) &&
  [it.name, it.zone, it.address].some((text) => text.toLowerCase().includes(wanted));

const Board = ({ status: now }: { status: Status }) => {
  const [text, view, isWhole] = [useSignal(''), useSignal<'all' | 'warnings'>('all'), useSignal(false)];
  const [wanted, onlyTroubled, names] = [text.value.trim().toLowerCase(), view.value === 'warnings', namesOf(now)];
  // What a warning leads to has to be in the page.
  const showAll = () => {
    [text.value, view.value, isWhole.value] = ['', 'all', true];
  };
  const isNumber = /^\d+$/.test(wanted);
  const nodes = now.nodes.filter((it) => isNodeMeant(it, isNumber ? '' : wanted, onlyTroubled));
  const shards = now.shards.filter((it) => isShardMeant(it, names, wanted, onlyTroubled));
  return (
    <div class={silentMs.value ? 'board stale' : 'board'}>
      <Health status={now} onLook={showAll} />
      <LostQuorum of={now} />
      <Totals status={now} />
      <p id="over-time">{texts.value.overTime}</p>
      <Cards status={now} />
      <search class="finder">
        <label class="field">
          <span class="unseen">{texts.value.filter}</span>
          <input
            type="search"
            value={text.value}
            placeholder={texts.value.filter}
            onInput={(it) => {
              text.value = it.currentTarget.value;
            }}
          />
        </label>
        <Choice
          title={texts.value.only}
          name="view"
          value={view.value}
          options={texts.value.views}
          onChoose={(it) => {
            view.value = it;
          }}
        />
      </search>
      <Nodes status={now} shown={nodes} />
      <Changes />
      <Shards
        status={now}
        shown={shards}
        isWhole={isWhole.value}
        onWhole={() => {
          isWhole.value = true;
        }}
      />
      <Hot />
    </div>
  );
};

export const Cluster = () => {
  const [now, said] = [status.value, texts.value];
  useEffect(() => {
    document.title = `${now ? sentenceOf(now) : said.console} – roost`;
  });
  return now ? <Board status={now} /> : <NoStatus />;
};
