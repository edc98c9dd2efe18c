import { call } from '../api/client';
import { report } from '../moderation/report';
import { Empty } from '../parts/Empty';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { texts as common } from '../texts';
import { conversations, leave } from './conversations';
import { Emblem, Head, titleOf } from './parts';
import { texts } from './texts';
import type { Conversation } from './types';

/** A conversation that one is not in: an invitation, or a channel whose link one has. */
export const Join = ({ conversation }: { conversation: Conversation }) => {
  const { conversation: id, role, kind, members } = conversation;
  const { isBusy, error, run } = useWork();
  const said = texts.value;
  const join = async () => {
    await call('post', '/v2/conversations/{conversation}/members', { path: { conversation: id } });
    conversations().refresh(id);
  };
  return (
    <>
      <Head
        title={titleOf(conversation)}
        back="/chat"
        emblem={<Emblem of={conversation} />}
        note={said.memberCount(members)}
      />
      {role === 'banned' ? (
        <Empty title={said.banned} />
      ) : (
        <Empty title={role ? said.invitation : said.kinds[kind]}>
          <p dir="auto">{conversation.topic ?? said.kindsMore[kind]}</p>
          <div class="row">
            {role && (
              <button type="button" class="button" disabled={isBusy} onClick={() => run(() => leave(id))}>
                {said.decline}
              </button>
            )}
            <button type="button" class="button primary" disabled={isBusy} onClick={() => run(join)}>
              {said.join}
            </button>
          </div>
          <button type="button" class="plain" onClick={() => report({ conversation: id })}>
            {common.value.report}
          </button>
          <Problem error={error.value} />
        </Empty>
      )}
    </>
  );
};
