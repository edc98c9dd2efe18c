import { computed } from '@preact/signals';
import { language } from '../texts';
import { en } from '../texts/drive/en';
import { ko } from '../texts/drive/ko';
import { isolated } from '../userText';
import type { Entry } from './rules';

// Both languages come with the pages, which are loaded by themselves: a change shows at once.
export const texts = computed(() => (language.value === 'ko' ? ko : en));

/** The name of one entry, or the number of several. */
export const nameOfAll = (entries: readonly Entry[]) =>
  entries.length === 1 ? isolated(entries[0]!.name) : texts.value.items(entries.length);
