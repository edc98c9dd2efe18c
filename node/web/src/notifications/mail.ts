import { call } from '../api/client';
import { useLoaded } from '../parts/useLoaded';

/** Which mails the site sends, or null while that is read. If it cannot be read, all are offered. */
export function useMailSupport() {
  const { value, error } = useLoaded('mail support', () => call('get', '/v2/notifications/mail'));
  return value.value ?? (error.value ? { sends_notifications: true, sends_reset_links: true } : null);
}
