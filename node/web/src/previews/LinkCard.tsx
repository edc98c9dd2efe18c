import { useEffect, useRef, useState } from 'preact/hooks';
import type { Mark } from '../posts/markup';
import { cachedPreview, loadPreview } from './cache';
import { previewedLink } from './rules';

/** The preview of the first link among the marks of a text. */
export const LinkCard = ({ marks, context }: { marks: readonly Mark[]; context: string }) => {
  const link = previewedLink(marks, location.host);
  return link && <Card key={link.url} {...link} context={context} />;
};

type Props = NonNullable<ReturnType<typeof previewedLink>> & { context: string };

const Card = ({ href, host, url, context }: Props) => {
  const [entry, setEntry] = useState(() => cachedPreview({ url, context }));
  const [isPictureLost, setPictureLost] = useState(false);
  const marker = useRef<HTMLSpanElement>(null);
  useEffect(() => {
    if (!marker.current) return;
    // Nothing intersects within a closed content warning.
    const watcher = new IntersectionObserver(
      (seen) => seen.some((it) => it.isIntersecting) && setEntry(loadPreview({ url, context })),
      { rootMargin: '400px' },
    );
    watcher.observe(marker.current);
    return () => watcher.disconnect();
  }, [entry]);
  if (!entry) return <span ref={marker} class="link-marker" />;
  if (!entry.value) return null;
  const { title, description, picture } = entry.value;
  return (
    <a class="link-card" href={href} target="_blank" rel="noopener nofollow">
      {picture && !isPictureLost && <img src={picture} alt="" loading="lazy" onError={() => setPictureLost(true)} />}
      <div>
        <small dir="ltr">{host}</small>
        <b dir="auto">{title}</b>
        {description && <small dir="auto">{description}</small>}
      </div>
    </a>
  );
};
