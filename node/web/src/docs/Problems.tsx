// Why a route may refuse or fail, and whether something may have changed then.
import type { Problem } from './entries';
import { texts } from './texts';

const Table = ({ problems }: { problems: Problem[] }) => {
  const said = texts.value;
  return (
    <table class="problems">
      <thead>
        <tr>
          <th scope="col">{said.status}</th>
          <th scope="col">{said.code}</th>
          <th scope="col">{said.effect}</th>
        </tr>
      </thead>
      <tbody>
        {problems.map(({ status, code, effect = '' }) => (
          <tr key={`${status}${code}`}>
            <td>{status}</td>
            <td>
              <code>{code}</code>
            </td>
            <td class={effect}>
              {effect === 'unknown' && '△ '}
              {said.effects[effect] ?? effect}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
};

// `isRepeatable`: whether the route takes a key that makes a repeat harmless.
type Props = { problems: Problem[]; usual: Set<string>; isRepeatable: boolean };
export const Problems = ({ problems, usual, isRepeatable }: Props) => {
  const own = problems.filter((it) => !usual.has(it.code));
  const others = problems.filter((it) => usual.has(it.code));
  if (!problems.length) return null;
  return (
    <section>
      <h3>{texts.value.problems}</h3>
      {own.length > 0 && <Table problems={own} />}
      {others.length > 0 && (
        <details>
          <summary>{texts.value.usual(others.length)}</summary>
          <Table problems={others} />
        </details>
      )}
      {isRepeatable && problems.some((it) => it.effect === 'unknown') && <p class="docs-type">△ {texts.value.again}</p>}
    </section>
  );
};
