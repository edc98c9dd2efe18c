import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import { PICTURE_TYPES, type Wanted } from './upload';

const TYPES: Record<Wanted, string> = {
  pictures: PICTURE_TYPES.join(),
  'pictures and videos': [...PICTURE_TYPES, 'video/*', '.mkv'].join(),
  files: '',
};

type Props = {
  wanted: Wanted;
  name: string;
  /** Classes of the button. */
  look: string;
  isOff?: boolean;
  hasMany?: boolean;
  onChoose: (files: readonly File[]) => void;
  children: ComponentChildren;
};

/** Opens the browser's window for files. */
export const ChooseButton = ({ wanted, name, look, isOff = false, hasMany = false, onChoose, children }: Props) => {
  const input = useRef<HTMLInputElement>(null);
  return (
    <>
      <button
        type="button"
        class={look}
        disabled={isOff}
        aria-label={name}
        title={name}
        onClick={() => input.current!.click()}
      >
        {children}
      </button>
      <input
        ref={input}
        type="file"
        aria-label={name}
        accept={TYPES[wanted]}
        multiple={hasMany}
        hidden
        onChange={({ currentTarget }) => {
          onChoose([...(currentTarget.files ?? [])]);
          // The same file can be chosen again.
          currentTarget.value = '';
        }}
      />
    </>
  );
};
