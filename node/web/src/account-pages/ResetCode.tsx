import { call } from '../api/client';
import { HandleField, handleIn, NewPassword } from '../parts/fields';
import { Form } from './Form';
import { texts } from './texts';

/** Sets a new password with a reset code. */
export const ResetCode = () => {
  const said = texts.value;
  const send = async (field: (name: string) => string) => {
    const body = { handle: handleIn(field('handle')), code: field('code').trim(), password: field('password') };
    await call('post', '/v2/password-resets', { body });
    return said.passwordReset;
  };
  return (
    <Form title={said.reset} intro={said.resetIntro} action={said.reset} onSend={send}>
      <HandleField />
      <label class="field">
        {said.resetCode}
        <input name="code" autocomplete="one-time-code" autocapitalize="none" spellcheck={false} required />
      </label>
      <NewPassword label={said.newPassword} />
    </Form>
  );
};
