// Captions of a video, and which one is shown.
import type { Schemas } from 'roost-sdk';
import { language } from '../texts';
import type { Habits } from './media';
import { texts } from './texts';

export type SourceTrack = Schemas['SourceTrack'];

/** The number of the captions that a user wants, counted from 0. */
export function captionsFor(captions: readonly SourceTrack[], { hasCaptions, language }: Habits) {
  if (!hasCaptions || !captions.length) return null;
  return Math.max(
    0,
    captions.findIndex((it) => it.language === language),
  );
}

/** What a track is called: "English", "Comments of the author". */
export function nameOf({ title, language: code }: SourceTrack, number: number) {
  if (title) return title;
  try {
    const name = code && new Intl.DisplayNames(language.value, { type: 'language', fallback: 'none' }).of(code);
    if (name) return name;
  } catch {
    // Files may have anything for a language.
  }
  return texts.value.trackOf(number + 1);
}
