import { computed } from '@preact/signals';
import { language } from '../../texts';
import { en } from '../../texts/monitoring/en';
import { ko } from '../../texts/monitoring/ko';

export const texts = computed(() => (language.value === 'ko' ? ko : en));

export const dateTime = (at: number | string) =>
  new Date(at).toLocaleString(language.value, { month: 'short', day: 'numeric', hour: 'numeric', minute: '2-digit' });
