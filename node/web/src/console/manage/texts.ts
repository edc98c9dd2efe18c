import { computed } from '@preact/signals';
import { dateAndTime, language } from '../../texts';
import { en as definitionsEn } from '../../texts/definitions/en';
import { ko as definitionsKo } from '../../texts/definitions/ko';
import { en } from '../../texts/manage/en';
import { ko } from '../../texts/manage/ko';

export const texts = computed(() => (language.value === 'ko' ? ko : en));
export const definitions = computed(() => (language.value === 'ko' ? definitionsKo : definitionsEn));

/** A value of an enum of the API, in words. */
export const word = (value: string) => (texts.value.words as Record<string, string>)[value] ?? value;
export const time = (at: string | null | undefined) => (at ? dateAndTime(at) : '–');
