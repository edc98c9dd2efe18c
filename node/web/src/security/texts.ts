import { computed } from '@preact/signals';
import { language } from '../texts';
import { en } from '../texts/security/en';
import { ko } from '../texts/security/ko';

export const texts = computed(() => (language.value === 'ko' ? ko : en));
