import { Activity } from './Activity';
import { Browser } from './Browser';
import { Heading } from './parts';
import { locationIn, pageAddress } from './rules';

/** The file or folder that the address names, in one's own drive or a shared folder. */
export const Drive = () => {
  const at = locationIn(location.search);
  return (
    <>
      <Heading tab={at.share ? 'shared' : 'own'} />
      <Browser at={at} addressOf={(path) => pageAddress({ ...at, path })} />
      <Activity />
    </>
  );
};
