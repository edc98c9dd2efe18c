// The synonyms of search.
import { call } from '../../api/client';
import { List } from '../forms/List';
import { Delete, Edit, Task } from '../forms/Task';
import { texts } from './texts';

export const Synonyms = () => {
  const said = texts.value.synonyms;
  const form = { route: 'put /operator/synonyms/{name}' as const, said: said.create };
  return (
    <List
      said={said}
      read={(it) => call('get', '/v2/operator/synonyms', it)}
      row={({ name, words }) => ({ key: name, name, words: words.join(', ') })}
      actions={({ name, words }) => (
        <>
          <Edit {...form} about={name} fixed={{ name }} initial={{ words }} />
          <Delete route="delete /operator/synonyms/{name}" about={name} fixed={{ name }} text={said.delete} />
        </>
      )}
    >
      <Task {...form} />
    </List>
  );
};
