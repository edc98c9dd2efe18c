// The dialog that starts a crawl.
import { useState } from 'preact/hooks';
import type { Routes, Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { Choice } from '../../parts/Choice';
import { Dialog } from '../../parts/Dialog';
import { useWork } from '../../parts/work';
import { asOperator } from '../gateway/parts';
import { texts } from '../texts';

type Plan = Routes['POST /v2/operator/crawls']['body'];
type Props = { onDone: () => Promise<void> };

const Form = ({ onDone, onClose }: Props & { onClose: () => void }) => {
  const said = texts.value.crawls;
  const { isBusy, error, run } = useWork();
  const [scope, setScope] = useState<Schemas['CrawlScope']>('host');
  const start = (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    // The server fills in the other fields.
    const body = {
      seeds: String(form.get('seeds')).trim().split(/\s+/),
      scope,
      pages_max: Number(form.get('pages')),
      pause_ms: Number(form.get('pause')),
      is_searchable: form.has('searchable'),
    } as Plan;
    void run(async () => {
      await call('post', '/v2/operator/crawls', { ...asOperator(), body });
      await onDone();
      onClose();
    });
  };
  return (
    <Dialog title={said.new} onClose={onClose}>
      <form class="json-editor" onSubmit={start}>
        <label class="field">
          {said.seeds}
          <textarea name="seeds" rows={3} required autocapitalize="none" spellcheck={false} />
        </label>
        <Choice title={said.scope} name="scope" value={scope} options={said.scopes} onChoose={setScope} />
        <label class="field">
          {said.pagesMax}
          <input name="pages" type="number" min={1} defaultValue="1000" required />
        </label>
        <label class="field">
          {said.pauseMs}
          <input name="pause" type="number" min={0} max={600_000} defaultValue="1000" required />
        </label>
        <label class="check">
          <input name="searchable" type="checkbox" />
          {said.searchable}
        </label>
        {/* In the words of the server, which name the field. */}
        <p class="wrong" role="alert">
          {error.value instanceof Error && error.value.message}
        </p>
        <div class="row">
          <button type="button" class="button" onClick={onClose}>
            {texts.value.cancel}
          </button>
          <button type="submit" class="button primary" disabled={isBusy.value}>
            {said.start}
          </button>
        </div>
      </form>
    </Dialog>
  );
};

export const NewCrawl = ({ onDone }: Props) => {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button class="button" aria-haspopup="dialog" onClick={() => setOpen(true)}>
        {texts.value.crawls.new}
      </button>
      {isOpen && <Form onDone={onDone} onClose={() => setOpen(false)} />}
    </>
  );
};
