import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { useWork } from '../parts/work';
import { me } from '../state';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { learnPeople } from '.';
import { PictureField, useProfilePicture } from './PictureField';
import { texts } from './texts';
import type { ProfileLink, UserProfile } from './types';

const NAME_MAX = 50;
const ABOUT_MAX = 500;
const LINKS_MAX = 4;
const LABEL_MAX = 40;
const URL_MAX = 2_048;

/** What the user says of themselves. */
export const EditProfile = () => {
  const { value, error, load } = useLoaded('own profile', () => call('get', '/v2/me/profile'));
  const { editProfile } = texts.value;
  useTitle(editProfile);
  return (
    <>
      <h1 class="title">{editProfile}</h1>
      {value.value && <Form key={JSON.stringify(value.value)} profile={value.value} />}
      {!value.value && !error.value && <Ghosts count={2} />}
      <Problem error={error.value} onRetry={load} />
    </>
  );
};

const NO_LINK: ProfileLink = { label: '', url: '' };

const Form = ({ profile }: { profile: UserProfile }) => {
  const name = useSignal(profile.display_name ?? '');
  const about = useSignal(profile.about ?? '');
  const links = useSignal<readonly ProfileLink[]>(profile.links);
  const isSaved = useSignal(false);
  const onChange = () => {
    isSaved.value = false;
  };
  const avatar = useProfilePicture(profile.avatar, onChange);
  const banner = useProfilePicture(profile.banner, onChange);
  const { isBusy, error, run } = useWork();
  const said = texts.value;

  const send = () =>
    run(async () => {
      isSaved.value = false;
      const written = {
        display_name: name.value.trim() || null,
        about: about.value.trim() || null,
        avatar: avatar.file,
        links: links.value.filter((it) => it.label.trim() || it.url.trim()),
      };
      await call('patch', '/v2/me/profile', { body: banner.isChanged ? { ...written, banner: banner.file } : written });
      learnPeople([{ ...profile, ...written }]);
      avatar.onSaved();
      banner.onSaved();
      isSaved.value = true;
    });
  return (
    <form
      class="edit profile-form"
      onInput={onChange}
      onSubmit={(event) => {
        event.preventDefault();
        void send();
      }}
    >
      <PictureField kind="avatar" picture={avatar} />
      <PictureField kind="banner" picture={banner} />
      <label class="field">
        {said.displayName}
        <input
          name="display_name"
          dir="auto"
          autocomplete="name"
          maxLength={NAME_MAX}
          placeholder={me.value!.handle}
          value={name}
          onInput={(event) => {
            name.value = event.currentTarget.value;
          }}
        />
        <small>{said.displayNameHint(me.value!.handle)}</small>
      </label>
      <label class="field">
        {said.about}
        <textarea
          name="about"
          dir="auto"
          maxLength={ABOUT_MAX}
          value={about}
          onInput={(event) => {
            about.value = event.currentTarget.value;
          }}
        />
      </label>
      <LinkFields
        links={links.value}
        onChange={(changed) => {
          links.value = changed;
        }}
      />
      <Problem error={error.value} />
      <div class="row">
        <p role="status">{isSaved.value && said.saved}</p>
        <a class="button" href={`/u/${me.value!.handle}`}>
          {said.seeProfile}
        </a>
        <button type="submit" class="button primary" disabled={isBusy.value || avatar.isPending || banner.isPending}>
          {common.value.save}
        </button>
      </div>
    </form>
  );
};

type FieldsProps = { links: readonly ProfileLink[]; onChange: (links: readonly ProfileLink[]) => void };

const LinkFields = ({ links, onChange }: FieldsProps) => {
  const { links: title, linkLabel, linkUrl, addLink, removeLink } = texts.value;
  const put = (at: number, part: Partial<ProfileLink>) => onChange(links.with(at, { ...links[at]!, ...part }));
  return (
    <fieldset class="link-fields">
      <legend>{title}</legend>
      {links.map(({ label, url }, at) => (
        // Links have no names: their places are what tells them apart.
        <div key={at}>
          <input
            aria-label={linkLabel(at + 1)}
            placeholder={linkLabel(at + 1)}
            dir="auto"
            required
            maxLength={LABEL_MAX}
            value={label}
            onInput={(event) => put(at, { label: event.currentTarget.value })}
          />
          <input
            aria-label={linkUrl(at + 1)}
            placeholder="https://"
            type="url"
            inputMode="url"
            required
            maxLength={URL_MAX}
            value={url}
            onInput={(event) => put(at, { url: event.currentTarget.value })}
          />
          <button
            type="button"
            class="plain"
            aria-label={removeLink(at + 1)}
            onClick={() => onChange(links.toSpliced(at, 1))}
          >
            <Icon name="delete" />
          </button>
        </div>
      ))}
      {links.length < LINKS_MAX && (
        <button type="button" class="button" onClick={() => onChange([...links, NO_LINK])}>
          {addLink}
        </button>
      )}
    </fieldset>
  );
};
