// The user's preferences: saved after each change, the latest last.
import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { useLoaded } from '../parts/useLoaded';
import { useWork } from '../parts/work';
import { language } from '../texts';
import type { Preferences } from './types';

export const zoneHere = () => Intl.DateTimeFormat().resolvedOptions().timeZone;

/** Tells language and time zone before the first device or address gets anything. */
export async function introduce() {
  const { items: targets } = await call('get', '/v2/me/notifications/targets');
  if (targets.length) return;
  const preferences = await call('get', '/v2/me/notifications/preferences');
  const body = { ...preferences, zone: zoneHere(), language: language.value };
  await call('put', '/v2/me/notifications/preferences', { body });
}

export function usePreferences() {
  const { value, error, load } = useLoaded('notification preferences', () =>
    call('get', '/v2/me/notifications/preferences'),
  );
  const work = useWork();
  const isSaved = useSignal(false);
  const save = async () => {
    // What changes while it is being saved is saved next.
    for (let sent: Preferences | null = null; sent !== value.value; ) {
      sent = value.value!;
      await call('put', '/v2/me/notifications/preferences', { body: sent });
    }
    isSaved.value = true;
  };
  const change = async (part: Partial<Preferences>) => {
    value.value = { ...value.value!, ...part };
    isSaved.value = false;
    await work.run(save);
    // The page shows what holds.
    if (work.error.value) await load();
  };
  return { value, error, load, problem: work.error, isSaved, change };
}
