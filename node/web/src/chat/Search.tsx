import { useRef } from 'preact/hooks';
import { Field } from '../search/Field';
import { Results } from '../search/Results';
import { useSearch } from '../search/useSearch';
import { Emblem, Head, titleOf } from './parts';
import { texts } from './texts';
import type { Conversation } from './types';

/** The page that searches the messages of a conversation. */
export const Search = ({ conversation }: { conversation: Conversation }) => {
  const id = conversation.conversation;
  const search = useSearch(id);
  const field = useRef<HTMLInputElement>(null);
  const { q } = search.query;
  return (
    <>
      <Head title={titleOf(conversation)} back={`/chat/${id}`} emblem={<Emblem of={conversation} />} />
      <Field field={field} label={texts.value.search} initial={q} onType={search.type} onSubmit={search.submit} />
      <div class="chat-sheet">{q.trim() && <Results search={search} />}</div>
    </>
  );
};
