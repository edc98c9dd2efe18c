import { texts as common } from '../texts';
import { useTitle } from '../title';
import { Identities } from './Identities';
import { MailAddress } from './MailAddress';
import { useLacksPassword } from './password';
import { SecondFactor } from './SecondFactor';
import { texts } from './texts';

/** The settings that protect an account and get it back. */
export const Security = () => {
  useTitle(common.value.security);
  const lacksPassword = useLacksPassword();
  return (
    <>
      <h1 class="title">{common.value.security}</h1>
      {lacksPassword && (
        <section class="security">
          <h2>{common.value.password}</h2>
          <p class="security-hint">{texts.value.noPassword}</p>
          <div class="security-buttons">
            <a class="button" href="/settings/password">
              {common.value.addPassword}
            </a>
          </div>
        </section>
      )}
      <MailAddress />
      <SecondFactor />
      <Identities />
    </>
  );
};
