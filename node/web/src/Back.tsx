import { goBack, place } from './address';
import { Icon } from './parts/Icon';
import { texts } from './texts';

/** The pages of the main menu with their tabs. Chat and the drive have their own ways back. */
const TOP_LEVEL =
  /^\/(|everyone|for-you.*|trends|search|notifications(\/mentions)?|people.*|lists|settings|login.*|chat.*|drive.*)$/;

/** The way back from an inner page: an installed app has no button of the browser. */
export const Back = ({ isPage }: { isPage: (path: string) => boolean }) => {
  const { path } = place.value;
  if (TOP_LEVEL.test(path)) return null;
  const above = (it: string): string => {
    const parent = it.slice(0, it.lastIndexOf('/')) || '/';
    return isPage(parent) ? parent : above(parent);
  };
  const back = (event: Event) => {
    event.preventDefault();
    goBack(above(path));
  };
  return (
    <div class="way-back">
      <a href={above(path)} onClick={back}>
        <Icon name="back" />
        {texts.value.goBack}
      </a>
    </div>
  );
};
