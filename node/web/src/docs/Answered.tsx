// An answer as it came: JSON laid out, pictures and sounds as such, other bytes to save.
import { bytes } from '../console/format';
import type { Answer, Request } from './request';
import { texts } from './texts';

const Body = ({ answer: { shown }, request }: { answer: Answer; request: Request }) => {
  const said = texts.value;
  const title = said.pictureOf(request.address);
  switch (shown.is) {
    case 'text':
      return (
        <pre tabIndex={0} role="group" aria-label={said.answer}>
          {shown.text}
        </pre>
      );
    case 'nothing':
      return <p>{said.empty}</p>;
    case 'redirect':
      return (
        <p>
          {said.redirect}{' '}
          <a href={request.address} target="_blank" rel="noreferrer">
            {said.openIt}
          </a>
        </p>
      );
    case 'image':
      return <img src={shown.address} alt={title} />;
    case 'video':
      return <video src={shown.address} controls aria-label={title} />;
    case 'audio':
      return <audio src={shown.address} controls aria-label={title} />;
    case 'bytes':
      return (
        <a class="button" href={shown.address} download="answer">
          {said.save(bytes(shown.size))}
        </a>
      );
  }
};

export const Answered = ({ answer, request }: { answer: Answer; request: Request }) => (
  <div class="answered">
    <p role="status">
      <b class={answer.isOk ? 'well' : 'wrong'}>
        {answer.isOk ? '✓' : '✕'} {answer.status}
      </b>{' '}
      {answer.type}
    </p>
    <Body answer={answer} request={request} />
    {answer.requestId && (
      <p class="docs-type">
        {texts.value.requestId} <code>{answer.requestId}</code>
      </p>
    )}
  </div>
);
