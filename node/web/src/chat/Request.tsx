import { call } from '../api/client';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { block } from '../people/relation';
import { conversations, leave } from './conversations';
import { texts } from './texts';
import type { Conversation } from './types';

/** What the receiver of a message request can do with it. An answer accepts it, too. */
export const Request = ({ conversation: { conversation: id, peer } }: { conversation: Conversation }) => {
  const { isBusy, error, run } = useWork();
  const said = texts.value;
  const accept = () =>
    conversations().change(
      id,
      call('post', '/v2/conversations/{conversation}/members', { path: { conversation: id } }),
    );
  const button = (look: string, text: string, work: () => Promise<unknown>) => (
    <button type="button" class={look} disabled={isBusy} onClick={() => run(work)}>
      {text}
    </button>
  );
  return (
    <section class="chat-request" aria-label={said.request}>
      <p>
        <b>{said.request}</b> {said.requestMore}
      </p>
      <div class="row">
        {peer && button('button danger', said.block, () => block(peer.user, true).then(() => leave(id)))}
        {button('button', said.decline, () => leave(id))}
        {button('button primary', said.accept, accept)}
      </div>
      <Problem error={error.value} />
    </section>
  );
};
