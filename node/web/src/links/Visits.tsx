import type { Schemas } from 'roost-sdk';
import { call } from '../api/client';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { date, short, texts } from '../texts';

type Link = Schemas['LinkView'];
type Day = Schemas['DayVisits'];

const DAYS = 30;
const DAY = 86_400_000;
const DEVICES = ['phones', 'tablets', 'computers'] as const;

/** Who has followed a link, by day, device and origin; and the link to scan. */
export const Visits = ({ link }: { link: Link }) => {
  const read = () => call('get', '/v2/me/links/{code}/visits', { path: { code: link.code }, query: { days: DAYS } });
  const { value, error, load } = useLoaded(`visits ${link.code}`, read);
  const said = texts.value;
  const found = value.value;
  if (error.value) return <Problem error={error.value} onRetry={load} />;
  if (!found) return <Ghosts count={1} />;
  const origin = encodeURIComponent(location.origin);
  return (
    <section class="visits" aria-label={said.visitsOf(link.path)}>
      <img src={`/v2/links/${link.code}/qr?origin=${origin}`} width="112" height="112" alt={said.qrCode(link.path)} />
      {found.visits ? (
        <div>
          <Days days={found.days} />
          <dl>
            {DEVICES.map((it) => [said.devices[it], sum(found.days, it)] as const)
              .concat(found.referrers.map((it) => [it.host || said.cameFromNowhere, it.visits] as const))
              .filter(([, count]) => count > 0)
              .map(([name, count]) => (
                <div key={name}>
                  <dt>{name}</dt>
                  <dd>{short(count)}</dd>
                </div>
              ))}
          </dl>
        </div>
      ) : (
        <p>{said.noVisits}</p>
      )}
      {found.bots > 0 && <p class="bots">{said.bots(found.bots)}</p>}
    </section>
  );
};

const sum = (days: readonly Day[], device: (typeof DEVICES)[number]) => days.reduce((all, it) => all + it[device], 0);

/** A bar for each day, also for those without visits. */
const Days = ({ days }: { days: readonly Day[] }) => {
  const counts = new Map(days.map((it) => [it.day.slice(0, 10), it.visits]));
  const all = Array.from({ length: DAYS }, (_, at) => {
    const day = new Date(Date.now() - (DAYS - 1 - at) * DAY).toISOString().slice(0, 10);
    return { day, visits: counts.get(day) ?? 0 };
  });
  const most = Math.max(...all.map((it) => it.visits));
  const total = all.reduce((sum, it) => sum + it.visits, 0);
  const { lastDays, visits } = texts.value;
  return (
    <figure>
      <div class="bars" role="img" aria-label={`${lastDays}: ${visits(total)}`}>
        {all.map((it) => (
          <i
            key={it.day}
            title={`${date(it.day)}: ${visits(it.visits)}`}
            style={{ height: `${(100 * it.visits) / most}%` }}
          />
        ))}
      </div>
      <figcaption>{lastDays}</figcaption>
    </figure>
  );
};
