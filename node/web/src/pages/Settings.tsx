import { useSignal } from '@preact/signals';
import { hasUnsent, logOut } from '../account';
import { go } from '../address';
import { SiteLinks } from '../moderation/SiteLinks';
import { Choice } from '../parts/Choice';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { Sure } from '../parts/Sure';
import { useWork } from '../parts/work';
import { useLacksPassword } from '../security/password';
import { me, paint, theme } from '../state';
import { language, languageNames, speak, texts } from '../texts';
import { useTitle } from '../title';

/** How the app looks and speaks, and the way out. */
export const Settings = () => {
  const { settings, forDevelopers, docs } = texts.value;
  useTitle(settings);
  return (
    <div class="settings">
      <h1>{settings}</h1>
      <Looks place="page" />
      {me.value && <AccountPart />}
      <SiteLinks />
      <section>
        <h2>{forDevelopers}</h2>
        <a class="line" href="/docs">
          <Icon name="code" />
          {docs}
        </a>
      </section>
    </div>
  );
};

/** `place` keeps the radio buttons of two such apart. */
export const Looks = ({ place }: { place: string }) => {
  const said = texts.value;
  return (
    <>
      <Choice
        title={said.language}
        name={`language-${place}`}
        value={language.value}
        options={languageNames}
        onChoose={speak}
      />
      <Choice title={said.theme} name={`theme-${place}`} value={theme.value} options={said.themes} onChoose={paint} />
    </>
  );
};

const AccountPart = () => {
  const { isBusy, error, run } = useWork();
  const { account, notifications, sessions, logOut: name } = texts.value;
  const { editProfile, privacy, files, links, myData, changeHandle, changePassword, deleteAccount } = texts.value;
  const lacksPassword = useLacksPassword();
  const isAsking = useSignal(false);
  const leave = async () => {
    await logOut();
    go('/');
  };
  const ask = () => {
    isAsking.value = hasUnsent();
    if (!isAsking.value) void run(leave);
  };
  const stay = () => {
    isAsking.value = false;
  };
  return (
    <section>
      <h2>{account}</h2>
      <a class="line" href="/settings/profile">
        <Icon name="edit" />
        {editProfile}
      </a>
      <a class="line" href="/settings/handle">
        <Icon name="mention" />
        {changeHandle}
      </a>
      <a class="line" href="/settings/password">
        <Icon name="password" />
        {lacksPassword ? texts.value.addPassword : changePassword}
      </a>
      <a class="line" href="/settings/privacy">
        <Icon name="locked" />
        {privacy}
      </a>
      <a class="line" href="/settings/security">
        <Icon name="locked" />
        {texts.value.security}
      </a>
      <a class="line" href="/notifications/settings">
        <Icon name="bell" />
        {notifications}
      </a>
      <a class="line" href="/sessions">
        <Icon name="device" />
        {sessions}
      </a>
      <a class="line" href="/settings/files">
        <Icon name="files" />
        {files}
      </a>
      <a class="line" href="/links">
        <Icon name="link" />
        {links}
      </a>
      <a class="line" href="/settings/data">
        <Icon name="download" />
        {myData}
      </a>
      <a class="line" href="/settings/deletion">
        <Icon name="delete" />
        {deleteAccount}
      </a>
      <button type="button" class="line" disabled={isBusy} onClick={ask}>
        <Icon name="leave" />
        {name}
      </button>
      <Problem error={error.value} />
      {isAsking.value && (
        <Sure
          title={name}
          text={texts.value.logOutSure}
          action={texts.value.logOutAnyway}
          onDelete={leave}
          onClose={stay}
        />
      )}
    </section>
  );
};
