// Where the server has the pictures of users, and in which sizes.
import type { Schemas } from 'roost-sdk';

/** A picture of a post, or a video. */
export type Picture = Schemas['AttachedPicture'];
export const isVideo = ({ duration_ms }: Pick<Picture, 'duration_ms'>) => typeof duration_ms === 'number';
export type Size = 'avatar' | 'small' | 'medium' | 'large' | 'original';

/** Sizes that keep the proportions, with the greatest width of each in pixels. */
const WIDTHS = [
  ['small', 400],
  ['medium', 800],
  ['large', 1_600],
  ['original', Number.POSITIVE_INFINITY],
] as const;

export const addressOf = (owner: string, file: string, size: Size) => `/media/${owner}/${file}/${size}`;

/** What `srcset` says of a picture. None is enlarged: above its own width all sizes are the same. */
export const sourcesOf = (owner: string, { file, width }: Pick<Picture, 'file' | 'width'>) =>
  WIDTHS.filter((_, at) => at === 0 || WIDTHS[at - 1]![1] < width)
    .map(([size, most]) => `${addressOf(owner, file, size)} ${Math.min(most, width)}w`)
    .join(', ');
