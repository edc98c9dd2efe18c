import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { introduce } from '../notifications/preferences';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { AccountPassword, temporaryPassword, useOpenForm } from './AccountPassword';
import { CodeField, Form } from './fields';
import { useLacksPassword } from './password';
import { texts } from './texts';

type Target = { target: string; is_confirmed: boolean; address?: string | null };

/** The address to which reset links are sent. */
export const MailAddress = () => {
  const { value, error, load } = useLoaded('mail address', () => call('get', '/v2/me/mail-address'));
  const open = useOpenForm<'choose' | 'remove'>('mail address');
  const said = texts.value;
  const show = (form: typeof open.value) => () => {
    open.value = form;
  };
  const finish = async () => {
    await load();
    open.value = null;
  };
  const remove = async (field: (name: string) => string) => {
    await call('post', '/v2/me/mail-address/removal', { body: { password: field('password') } });
    await finish();
  };
  const mail = value.value;
  return (
    <section class="security">
      <h2>{said.mailAddress}</h2>
      <p class="security-hint">{mail?.is_mail_configured === false ? said.noMailServer : said.mailAddressMore}</p>
      <Problem error={error.value} onRetry={load} />
      {mail && <p role="status">{mail.address ? <b>{mail.address}</b> : said.noAddress}</p>}
      {mail && !open.value && (
        <div class="security-buttons">
          {mail.is_mail_configured && (
            <button type="button" class="button" onClick={show('choose')}>
              {mail.address ? said.changeAddress : said.addAddress}
            </button>
          )}
          {mail.address && (
            <button type="button" class="button danger" onClick={show('remove')}>
              {said.removeAddress}
            </button>
          )}
        </div>
      )}
      {open.value === 'choose' && <Choose onDone={finish} onCancel={show(null)} />}
      {open.value === 'remove' && (
        <Form action={said.removeAddress} onSend={remove} onCancel={show(null)}>
          <AccountPassword />
        </Form>
      )}
    </section>
  );
};

/** Asks for an address, then for the code that was sent there and the password. */
const Choose = ({ onDone, onCancel }: { onDone: () => Promise<void>; onCancel: () => void }) => {
  const added = useSignal<Target | null>(null);
  const said = texts.value;
  const add = async (field: (name: string) => string) => {
    await introduce();
    const address = { mail: { address: field('address').trim() } };
    added.value = await call('post', '/v2/me/notifications/targets', { body: { address, label: '' } });
  };
  // The visit to the provider comes first, because it would lose the address.
  if (useLacksPassword() && !temporaryPassword()) return <AccountPassword />;
  if (!added.value) {
    return (
      <Form key="address" action={said.next} onSend={add} onCancel={onCancel}>
        <label class="field">
          {said.mailAddress}
          <input name="address" type="email" autocomplete="email" maxLength={254} required />
          <small>{said.addressHint}</small>
        </label>
      </Form>
    );
  }
  const { target, is_confirmed, address } = added.value;
  const confirm = async (field: (name: string) => string) => {
    if (!is_confirmed) {
      const code = field('code').replace(/\s/g, '');
      await call('post', '/v2/me/notifications/targets/{target}/code', { path: { target }, body: { code } });
    }
    await call('put', '/v2/me/mail-address', { body: { target, password: field('password') } });
    await onDone();
  };
  return (
    <Form key="code" action={said.confirm} onSend={confirm} onCancel={onCancel}>
      {!is_confirmed && <CodeField hint={said.codeSent(address ?? '')} />}
      <AccountPassword />
    </Form>
  );
};
