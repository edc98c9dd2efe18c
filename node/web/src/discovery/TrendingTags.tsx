import type { ComponentChildren } from 'preact';
import { call } from '../api/client';
import { useLoaded } from '../parts/useLoaded';
import { texts } from '../texts';

type Props = {
  /** How many, at most. */
  most: number;
  /** What to show when they cannot be read. */
  problem?: (error: unknown, load: () => void) => ComponentChildren;
};

/** The tags that many people use now. Without any, there is nothing. */
export const TrendingTags = ({ most, problem }: Props) => {
  const { value, error, load } = useLoaded('trending tags', async () => (await call('get', '/v2/trends/tags')).items);
  const { trendingTags, tagged } = texts.value;
  const tags = value.value?.slice(0, most);
  if (error.value) return <>{problem?.(error.value, load)}</>;
  if (!tags?.length) return null;
  return (
    <section class="trends">
      <h2>{trendingTags}</h2>
      <ol>
        {tags.map(({ tag, posts }) => (
          <li key={tag}>
            <a href={`/tags/${encodeURIComponent(tag)}`}>
              <b>#{tag}</b>
              <span>{tagged(posts)}</span>
            </a>
          </li>
        ))}
      </ol>
    </section>
  );
};
