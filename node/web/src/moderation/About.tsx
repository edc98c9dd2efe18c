import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { useSite } from './site';
import { texts } from './texts';

/** Name, rules and contact of the site. */
export const About = () => {
  const { value, error, load } = useSite();
  const site = value.value;
  const said = texts.value;
  useTitle(common.value.aboutSite);
  if (!site) return error.value ? <Problem error={error.value} onRetry={load} /> : <Ghosts />;
  return (
    <div class="settings about-site">
      <h1>{site.name}</h1>
      <section>
        <h2>{said.rules}</h2>
        {site.rules.length ? <Rules rules={site.rules} /> : <p>{said.noRules}</p>}
      </section>
      <section>
        <h2>{said.registration}</h2>
        <p>{said.modes[site.registration]}</p>
      </section>
      {site.contact && (
        <section>
          <h2>{said.contact}</h2>
          <Contact contact={site.contact} />
        </section>
      )}
    </div>
  );
};

export const Rules = ({ rules }: { rules: readonly string[] }) => (
  <ol class="site-rules">
    {rules.map((rule) => (
      <li key={rule}>{rule}</li>
    ))}
  </ol>
);

/** A link, if the contact is a mail address or a URL. */
const Contact = ({ contact }: { contact: string }) => {
  if (/^https?:\/\/\S+$/.test(contact)) return <a href={contact}>{contact}</a>;
  return /^[^\s@]+@[^\s@]+$/.test(contact) ? <a href={`mailto:${contact}`}>{contact}</a> : <p>{contact}</p>;
};
