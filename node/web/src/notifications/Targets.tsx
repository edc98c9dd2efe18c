import { call } from '../api/client';
import { Icon, type IconName } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { ago } from '../texts';
import { registered } from './device';
import { useMailSupport } from './mail';
import { introduce } from './preferences';
import { turnOff } from './push';
import { texts } from './texts';
import type { Target } from './types';

type Props = { targets: readonly Target[]; onChange: () => Promise<void> };

/** The devices and addresses that get notifications. */
export const Targets = ({ targets, onChange }: Props) => (
  <>
    {!targets.length && <p class="hint">{texts.value.noTargets}</p>}
    <ul class="sessions">
      {targets.map((it) => (
        <Row key={it.target} target={it} onChange={onChange} />
      ))}
    </ul>
    <NewAddress onChange={onChange} />
  </>
);

const ICONS: Record<Target['channel'], IconName> = {
  web_push: 'device',
  apns: 'phone',
  fcm: 'phone',
  mail: 'mail',
  sms: 'phone',
};

const Row = ({ target, onChange }: { target: Target; onChange: () => Promise<void> }) => {
  const { isBusy, error, run } = useWork();
  const { kinds, remove, removeOf, thisDevice } = texts.value;
  const kind = kinds[target.channel]!;
  const name = target.address ?? (target.label || kind);
  const isThis = target.target === registered.value?.target;
  const end = () =>
    run(async () => {
      if (isThis) await turnOff();
      else await call('delete', '/v2/me/notifications/targets/{target}', { path: { target: target.target } });
      await onChange();
    });
  return (
    <li>
      <Icon name={ICONS[target.channel]} />
      <div>
        <b>{name}</b>
        <p>{isThis ? thisDevice : `${kind} · ${ago(target.created_at)}`}</p>
        <Problem error={error.value} />
      </div>
      <button type="button" class="button" aria-label={removeOf(name)} disabled={isBusy} onClick={end}>
        {remove}
      </button>
      {!target.is_confirmed && <Code target={target.target} onChange={onChange} />}
    </li>
  );
};

/** Proves that an address is the user's own. */
const Code = ({ target, onChange }: { target: string; onChange: () => Promise<void> }) => {
  const { isBusy, error, run } = useWork();
  const { enterCode, code, confirm } = texts.value;
  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const typed = String(new FormData(event.currentTarget as HTMLFormElement).get('code')).replace(/\s/g, '');
    void run(async () => {
      await call('post', '/v2/me/notifications/targets/{target}/code', { path: { target }, body: { code: typed } });
      await onChange();
    });
  };
  return (
    <form class="code" onSubmit={send}>
      <p>{enterCode}</p>
      <input
        name="code"
        inputMode="numeric"
        autocomplete="one-time-code"
        pattern="\s*(\d\s*){6}"
        placeholder="000000"
        aria-label={code}
        required
      />
      <button type="submit" class="button primary" disabled={isBusy}>
        {confirm}
      </button>
      <Problem error={error.value} />
    </form>
  );
};

const NewAddress = ({ onChange }: { onChange: () => Promise<void> }) => {
  const { isBusy, error, run } = useWork();
  const { mailAddress, add } = texts.value;
  if (!useMailSupport()?.sends_notifications) return null;
  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const address = String(new FormData(form).get('address')).trim();
    void run(async () => {
      await introduce();
      await call('post', '/v2/me/notifications/targets', { body: { address: { mail: { address } }, label: '' } });
      await onChange();
      form.reset();
    });
  };
  return (
    <form class="new-address" onSubmit={send}>
      <label class="field">
        {mailAddress}
        <input name="address" type="email" autocomplete="email" maxLength={254} required />
      </label>
      <button type="submit" class="button" disabled={isBusy}>
        {add}
      </button>
      <Problem error={error.value} />
    </form>
  );
};
