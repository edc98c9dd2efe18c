import { useSignal } from '@preact/signals';
import { useId, useRef } from 'preact/hooks';
import { later } from '../later';
import { texts } from '../texts';
import { Icon } from './Icon';

const Picker = later(async () => (await import('../emoji/Picker')).Picker);

type Props = { onPick: (emoji: string) => void; name?: string };

/** Opens the emoji picker, which is loaded then. The browser closes it with Escape and with a click elsewhere. */
export const EmojiButton = ({ onPick, name = texts.value.emoji }: Props) => {
  const isOpen = useSignal(false);
  const popover = useRef<HTMLDivElement>(null);
  const id = useId();
  const place = (button: HTMLElement) => {
    const { top, bottom, right } = button.getBoundingClientRect();
    const { style } = popover.current!;
    style.setProperty('--right', `${right}px`);
    style.setProperty('--top', top > innerHeight - bottom ? `${top}px - var(--height)` : `${bottom}px`);
  };
  const pick = (emoji: string) => {
    popover.current!.hidePopover();
    onPick(emoji);
  };
  return (
    <>
      <button
        type="button"
        class="plain tool"
        aria-label={name}
        title={name}
        popovertarget={id}
        onClick={(event) => place(event.currentTarget)}
      >
        <Icon name="emoji" />
      </button>
      <div
        ref={popover}
        id={id}
        class="emoji-popover"
        popover="auto"
        onToggle={(event) => {
          isOpen.value = event.newState === 'open';
        }}
      >
        {isOpen.value && <Picker onPick={pick} />}
      </div>
    </>
  );
};
