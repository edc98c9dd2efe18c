import { useSignal } from '@preact/signals';
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';
import { connection } from '../api/client';
import { Icon } from '../parts/Icon';
import { texts } from '../texts';
import { type Picture as Attached, addressOf, sourcesOf } from './address';
import { decode } from './blurhash';
import { firstFrame, isCalm } from './motion';

type Props = {
  owner: string;
  of: Attached;
  /** How wide it is in the page, as the browser wants to know it to choose a size. */
  sizes: string;
  /** What it is called where it has no description. */
  name: string;
  /** Whether a picture that can move does. */
  isMoving?: boolean;
};

/** A picture in its place: blurred until it is loaded. */
export const Picture = ({ owner, of, sizes, name, isMoving = !isCalm.value }: Props) => {
  const isLoaded = useSignal(false);
  const isGone = useSignal(false);
  const isLive = connection.value === 'live';
  useEffect(() => {
    // Perhaps only the connection was gone.
    if (isLive) isGone.value = false;
  }, [isLive]);
  const isStill = of.is_animated && !isMoving;
  const source = isStill
    ? { src: firstFrame(addressOf(owner, of.file, 'large')).value ?? undefined }
    : { srcset: sourcesOf(owner, of), src: addressOf(owner, of.file, 'medium') };
  const alt = of.description || name;
  if (isGone.value) {
    return (
      <>
        {!isLive && <Blurred hash={of.blurhash} />}
        <span class="no-picture">
          <span class="unseen">{alt}. </span>
          {isLive && (
            <>
              <Icon name="picture" />
              {texts.value.pictureGone}
            </>
          )}
        </span>
      </>
    );
  }
  return (
    <>
      {!isLoaded.value && <Blurred hash={of.blurhash} />}
      <img
        key={String(isStill)}
        alt={alt}
        width={of.width}
        height={of.height}
        loading="lazy"
        decoding="async"
        sizes={sizes}
        {...source}
        onLoad={async ({ currentTarget }) => {
          // Loaded, but not drawn yet: it would be gone for a moment.
          await currentTarget.decode().catch(() => {});
          isLoaded.value = true;
        }}
        onError={() => {
          isGone.value = true;
        }}
      />
    </>
  );
};

const SIDE = 24; // Pixels: there is no more in it.

const Blurred = ({ hash }: { hash: string }) => {
  const canvas = useRef<HTMLCanvasElement>(null);
  useLayoutEffect(() => {
    const pixels = decode(hash, SIDE, SIDE);
    if (pixels) canvas.current?.getContext('2d')?.putImageData(new ImageData(pixels, SIDE, SIDE), 0, 0);
  }, [hash]);
  return <canvas ref={canvas} width={SIDE} height={SIDE} aria-hidden="true" />;
};
