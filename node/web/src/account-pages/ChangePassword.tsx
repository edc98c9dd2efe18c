import { renewSession } from '../account';
import { call } from '../api/client';
import { NewPassword } from '../parts/fields';
import { AccountPassword } from '../security/AccountPassword';
import { usePasswordStatus } from '../security/password';
import { me } from '../state';
import { texts as common } from '../texts';
import { Form } from './Form';
import { texts } from './texts';

export const ChangePassword = () => {
  const said = texts.value;
  const status = usePasswordStatus();
  const isFirst = status.value.value?.has_password === false;
  const title = isFirst ? common.value.addPassword : common.value.changePassword;
  const send = async (field: (name: string) => string) => {
    const kept = { keep_sessions: !field('end_sessions'), keep_access_keys: !field('end_keys') };
    const body = { old: field('old'), new: field('new'), ...kept };
    // This browser gets a new session, so its present one must not be kept with the others.
    const ours = body.keep_sessions && (await call('get', '/v2/me/sessions')).items.find((it) => it.is_current);
    await renewSession(() => call('put', '/v2/me/password', { body }));
    if (ours) await call('delete', '/v2/me/sessions/{session}', { path: { session: ours.session } });
    if (isFirst) await status.load();
    return said.passwordChanged;
  };
  return (
    <Form title={title} intro={said.passwordIntro} action={title} onSend={send}>
      {/* Password managers learn from it whose password changes. */}
      <input hidden readOnly autocomplete="username" value={me.value!.handle} />
      <AccountPassword key={isFirst} name="old" label={said.currentPassword} />
      <NewPassword name="new" label={said.newPassword} />
      <div>
        <label class="check">
          <input type="checkbox" name="end_sessions" defaultChecked />
          {said.endSessions}
        </label>
        <label class="check">
          {/* This unlinks all identities too, which a first password should not do unasked. */}
          <input type="checkbox" name="end_keys" defaultChecked={!isFirst} />
          {said.endAccessKeys}
        </label>
      </div>
    </Form>
  );
};
