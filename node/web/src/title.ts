// The title of the browser's tab: how many notifications are new, and the page.
import { effect, signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { unseen } from './notifications/unread';
import { siteName } from './siteName';
import { isolated } from './userText';

const page = signal('');

effect(() => {
  if (page.value) document.title = `${unseen.value ? `(${unseen.value}) ` : ''}${page.value} · ${siteName}`;
});

/** Names the page in the browser's tab and history. `hasNews`: something new waits there. */
export const useTitle = (title: string, hasNews = false) =>
  useEffect(() => {
    page.value = `${hasNews ? '• ' : ''}${isolated(title)}`;
  }, [title, hasNews]);
