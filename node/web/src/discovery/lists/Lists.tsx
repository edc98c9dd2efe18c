import { Empty } from '../../parts/Empty';
import { Ghosts } from '../../parts/Ghosts';
import { Icon } from '../../parts/Icon';
import { Problem } from '../../parts/Problem';
import { PeopleTabs } from '../../people/Tabs';
import { texts } from '../../people/texts';
import { texts as common } from '../../texts';
import { useTitle } from '../../title';
import { NameField } from './NameField';
import { createList, useLists } from './own';

/** The user's lists of people, each with a feed of its own. */
export const Lists = () => {
  const { value, error, load } = useLists();
  const { createList: create, listsMore, noLists, memberCount } = texts.value;
  const { lists: title } = common.value;
  useTitle(title);
  const make = async (name: string) => {
    await createList(name);
    await load();
  };
  return (
    <>
      <h1 class="title">{title}</h1>
      <PeopleTabs at="/lists" />
      <div class="new-list">
        <p class="hint">{listsMore}</p>
        <NameField action={create} onSend={make} />
      </div>
      {!value.value && !error.value && <Ghosts count={2} />}
      <Problem error={error.value} onRetry={load} />
      <ul class="own-lists">
        {value.value?.map(({ list, name, members }) => (
          <li key={list}>
            <a class="line" href={`/lists/${list}`}>
              <Icon name="list" />
              <bdi>{name}</bdi>
              <small>{memberCount(members)}</small>
            </a>
          </li>
        ))}
      </ul>
      {value.value?.length === 0 && <Empty title={noLists} />}
    </>
  );
};
