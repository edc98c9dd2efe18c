import { computed } from '@preact/signals';
import { language } from '../texts';
import { en } from '../texts/drive/en';
import { ko } from '../texts/drive/ko';

// Both languages come with the pages, which are loaded by themselves: a change shows at once.
export const texts = computed(() => (language.value === 'ko' ? ko : en));
