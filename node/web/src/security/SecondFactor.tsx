import { useSignal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { call } from '../api/client';
import { CopyButton } from '../parts/CopyButton';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { AccountPassword, useOpenForm } from './AccountPassword';
import { CodeField, Form } from './fields';
import { texts } from './texts';

type Key = { secret: string; uri: string; qr_code: string };
type Issued = { recovery_codes: readonly string[] };

/** The authenticator app and the recovery codes. */
export const SecondFactor = () => {
  const { value, error, load } = useLoaded('second factor', () => call('get', '/v2/me/second-factor'));
  const open = useOpenForm<'set up' | 'renew' | 'turn off' | Issued>('second factor');
  const said = texts.value;
  const show = (form: typeof open.value) => () => {
    open.value = form;
  };
  const finish = async (issued: Issued | null) => {
    open.value = issued;
    await load();
  };
  const renew = async (field: (name: string) => string) => {
    const body = { password: field('password'), code: field('code') };
    await finish(await call('post', '/v2/me/second-factor/recovery-codes', { body }));
  };
  const turnOff = async (field: (name: string) => string) => {
    await call('post', '/v2/me/second-factor/removal', { body: { password: field('password') } });
    await finish(null);
  };
  const factor = value.value;
  return (
    <section class="security">
      <h2>{said.secondFactor}</h2>
      <p class="security-hint">{said.secondFactorMore}</p>
      <Problem error={error.value} onRetry={load} />
      {factor && <p role="status">{factor.is_on ? said.isOn(factor.recovery_codes_left) : said.isOff}</p>}
      {factor && !open.value && (
        <div class="security-buttons">
          <button type="button" class="button" onClick={show(factor.is_on ? 'renew' : 'set up')}>
            {factor.is_on ? said.renew : said.setUp}
          </button>
          {factor.is_on && (
            <button type="button" class="button danger" onClick={show('turn off')}>
              {said.turnOff}
            </button>
          )}
        </div>
      )}
      {open.value === 'set up' && <SetUp onDone={finish} onCancel={show(null)} />}
      {open.value === 'renew' && (
        <Form action={said.renew} onSend={renew} onCancel={show(null)}>
          <CodeField />
          <AccountPassword />
        </Form>
      )}
      {open.value === 'turn off' && (
        <Form action={said.turnOff} onSend={turnOff} onCancel={show(null)}>
          <AccountPassword />
        </Form>
      )}
      {open.value && typeof open.value === 'object' && <Codes codes={open.value.recovery_codes} onDone={show(null)} />}
    </section>
  );
};

/** Asks for the password, shows the key, and asks for the first code. */
const SetUp = ({ onDone, onCancel }: { onDone: (issued: Issued) => Promise<void>; onCancel: () => void }) => {
  const key = useSignal<Key | null>(null);
  const said = texts.value;
  const begin = async (field: (name: string) => string) => {
    const body = { password: field('password'), issuer: location.hostname.slice(-64) };
    key.value = await call('post', '/v2/me/second-factor', { body });
  };
  const confirm = async (field: (name: string) => string) =>
    onDone(await call('post', '/v2/me/second-factor/confirmation', { body: { code: field('code') } }));
  if (!key.value) {
    return (
      <Form key="password" action={said.next} onSend={begin} onCancel={onCancel}>
        <AccountPassword />
      </Form>
    );
  }
  const { secret, uri, qr_code } = key.value;
  return (
    <Form key="code" action={said.turnOn} onSend={confirm} onCancel={onCancel}>
      <p>{said.scan}</p>
      <QrCode svg={qr_code} />
      <p class="security-key">
        <code>{secret.replace(/.{4}(?!$)/g, '$& ')}</code>
        <CopyButton text={secret} name={said.copyKey} />
      </p>
      <a href={uri}>{said.openApp}</a>
      <CodeField hint={said.firstCodeHint} />
    </Form>
  );
};

const QrCode = ({ svg }: { svg: string }) => {
  // The content security policy allows no pictures in data URLs.
  const address = useMemo(() => URL.createObjectURL(new Blob([svg], { type: 'image/svg+xml' })), [svg]);
  useEffect(() => () => URL.revokeObjectURL(address), [address]);
  return <img src={address} alt={texts.value.qrCode} width={220} height={220} />;
};

const Codes = ({ codes, onDone }: { codes: readonly string[]; onDone: () => void }) => (
  <div class="security-form">
    <h3>{texts.value.recoveryCodes}</h3>
    <p>{texts.value.recoveryCodesMore}</p>
    <ul class="recovery-codes">
      {codes.map((it) => (
        <li key={it}>
          <code>{it}</code>
        </li>
      ))}
    </ul>
    <div class="security-buttons">
      <button type="button" class="button primary" onClick={onDone}>
        {texts.value.saved}
      </button>
      <CopyButton text={codes.join('\n')} label={texts.value.copyCodes} />
    </div>
  </div>
);
