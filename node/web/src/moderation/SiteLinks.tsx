import { Icon } from '../parts/Icon';
import { texts } from '../texts';

/** The links of the settings to the pages about the site. */
export const SiteLinks = () => (
  <section>
    <a class="line" href="/about">
      <Icon name="details" />
      {texts.value.aboutSite}
    </a>
  </section>
);
