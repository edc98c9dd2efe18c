import { computed } from '@preact/signals';
import { language } from '../texts';
import { en } from '../texts/console/en';
import { ko } from '../texts/console/ko';

// Both languages come with the page, which is loaded by itself: a change shows at once.
export const texts = computed(() => (language.value === 'ko' ? ko : en));
