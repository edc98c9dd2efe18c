import { texts as common } from '../texts';
import { useTitle } from '../title';
import { Identities } from './Identities';
import { MailAddress } from './MailAddress';
import { SecondFactor } from './SecondFactor';

/** The settings that protect an account and get it back. */
export const Security = () => {
  useTitle(common.value.security);
  return (
    <>
      <h1 class="title">{common.value.security}</h1>
      <MailAddress />
      <SecondFactor />
      <Identities />
    </>
  );
};
