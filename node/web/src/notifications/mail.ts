import { roost } from '../api/client';
import { useLoaded } from '../pages/useLoaded';

type MailSupport = { sends_notifications: boolean; sends_reset_links: boolean };

/** Which mails the site sends, or null while that is read. Nodes of earlier releases do not say, and may send all. */
export function useMailSupport(): MailSupport | null {
  const read = async () => (await roost.fetch('get', '/v2/notifications/mail', {})).json();
  const { value, error } = useLoaded<MailSupport>('mail support', read);
  return value.value ?? (error.value ? { sends_notifications: true, sends_reset_links: true } : null);
}
