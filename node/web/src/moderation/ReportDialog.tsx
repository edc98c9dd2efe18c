import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Dialog } from '../parts/Dialog';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { texts as common } from '../texts';
import { texts } from './texts';
import { kindOf, type Reason, type Subject } from './types';

/** Asks for a reason and a comment, and sends the report. */
export const ReportDialog = ({ subject, onClose }: { subject: Subject; onClose: () => void }) => {
  const isSent = useSignal(false);
  const { isBusy, error, run } = useWork();
  const said = texts.value;
  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    const body = { subject, reason: fields.get('reason') as Reason, comment: String(fields.get('comment')).trim() };
    void run(async () => {
      await call('post', '/v2/reports', { body });
      isSent.value = true;
    });
  };
  return (
    <Dialog title={said.reportOf[kindOf(subject)]} onClose={onClose}>
      <form class="moderation-form" onSubmit={send}>
        <p role="status">{isSent.value ? said.reportSent : said.reportIntro}</p>
        {!isSent.value && (
          <>
            <fieldset>
              <legend class="unseen">{said.reason}</legend>
              {Object.entries(said.reasons).map(([reason, name]) => (
                <label key={reason} class="check">
                  <input type="radio" name="reason" value={reason} required />
                  {name}
                </label>
              ))}
            </fieldset>
            <label class="field">
              {said.comment}
              <textarea name="comment" dir="auto" maxLength={500} />
            </label>
          </>
        )}
        <Problem error={error.value} />
        <div class="row">
          <button type="button" class="button" onClick={onClose}>
            {isSent.value ? common.value.close : common.value.cancel}
          </button>
          {!isSent.value && (
            <button type="submit" class="button danger" disabled={isBusy}>
              {common.value.report}
            </button>
          )}
        </div>
      </form>
    </Dialog>
  );
};
