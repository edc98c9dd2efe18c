import { call } from '../api/client';
import { Icon } from '../parts/Icon';
import { useLoaded } from '../parts/useLoaded';
import { me } from '../state';
import { texts } from '../texts';

export const useIsModerator = () =>
  useLoaded('role', async () => (me.value ? call('get', '/v2/me/role') : null)).value.value?.is_moderator;

/** The links of the settings to the pages about the site. */
export const SiteLinks = () => {
  const isModerator = useIsModerator();
  return (
    <section>
      <a class="line" href="/about">
        <Icon name="details" />
        {texts.value.aboutSite}
      </a>
      {isModerator && (
        <a class="line" href="/moderation">
          <Icon name="role" />
          {texts.value.moderation}
        </a>
      )}
    </section>
  );
};
