// Form fields for handles and passwords.
import { texts } from '../texts';

type Props = { name?: string; label?: string };

export const HANDLE_PATTERN = String.raw`\s*@?[A-Za-z0-9_]{3,30}\s*`;

/** A typed handle, without spaces and `@`. */
export const handleIn = (typed: string) => typed.trim().replace(/^@/, '');

/** `isNew`: the user chooses it, and is shown the rules. */
export const HandleField = ({ label = texts.value.handle, isNew = false }: { label?: string; isNew?: boolean }) => (
  <label class="field">
    {label}
    <input
      name="handle"
      autocomplete="username"
      autocapitalize="none"
      spellcheck={false}
      pattern={HANDLE_PATTERN}
      title={texts.value.handleHint}
      required
    />
    {isNew && <small>{texts.value.handleHint}</small>}
  </label>
);

export const CurrentPassword = ({ name = 'password', label = texts.value.password }: Props) => (
  <label class="field">
    {label}
    <input name={name} type="password" autocomplete="current-password" maxLength={128} required />
  </label>
);

export const NewPassword = ({ name = 'password', label = texts.value.password }: Props) => (
  <label class="field">
    {label}
    <input name={name} type="password" autocomplete="new-password" minLength={8} maxLength={128} required />
    <small>{texts.value.passwordHint}</small>
  </label>
);
