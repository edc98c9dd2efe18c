// The title of the browser's tab: how many notifications are unread, and the page.
import { effect, signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { unread } from './notifications/unread';
import { siteName } from './siteName';
import { isolated } from './userText';

const page = signal('');

effect(() => {
  if (page.value) document.title = `${unread.value ? `(${unread.value}) ` : ''}${page.value} · ${siteName.value}`;
});

/** Names the page in the browser's tab and history. `hasNews`: something new waits there. */
export const useTitle = (title: string, hasNews = false) =>
  useEffect(() => {
    page.value = `${hasNews ? '• ' : ''}${isolated(title)}`;
  }, [title, hasNews]);
