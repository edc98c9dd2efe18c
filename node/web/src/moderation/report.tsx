// Opens the dialog that reports something. The dialog is loaded when it is first opened.
import { signal } from '@preact/signals';
import { later } from '../later';
import { Icon } from '../parts/Icon';
import { me } from '../state';
import { texts } from '../texts';
import type { Subject } from './types';

const ReportDialog = later(async () => (await import('./pages')).ReportDialog);
const reported = signal<Subject | null>(null);

export function report(subject: Subject | null) {
  reported.value = subject;
}

/** The place of the dialog in the app. */
export const Reporting = () =>
  reported.value && me.value ? <ReportDialog subject={reported.value} onClose={() => report(null)} /> : null;

/** Reports something of another user. Its owner and visitors see no button. */
export const ReportButton = ({ owner, subject }: { owner: string; subject: Subject }) => {
  if (!me.value || me.value.user === owner) return null;
  const name = texts.value.report;
  return (
    <button type="button" class="plain report" aria-label={name} title={name} onClick={() => report(subject)}>
      <Icon name="report" />
    </button>
  );
};
