import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { Icon, type IconName } from './Icon';

export type MenuItem = { icon: IconName; text: string; isDanger?: boolean; onChoose: () => void };

const STEPS: Record<string, (at: number, count: number) => number> = {
  ArrowDown: (at, count) => (at + 1) % count,
  ArrowUp: (at, count) => (at - 1 + count) % count,
  Home: () => 0,
  End: (_, count) => count - 1,
};

type Props = {
  name: string;
  items: readonly MenuItem[];
  /** Reads what the items depend on, so that they do not change under one's finger. */
  onOpen?: () => Promise<unknown>;
  /** Controls above the items. */
  head?: (close: () => void) => ComponentChildren;
  /** Classes of the button. */
  look?: string;
  /** What the button shows, with its name, in place of three dots. */
  children?: ComponentChildren;
};

/** A button that opens a menu below it. Arrows move in it, Escape and a click elsewhere close it. */
export const Menu = ({ name, items, onOpen, head, look = 'button round', children }: Props) => {
  const isOpen = useSignal(false);
  const element = useRef<HTMLDivElement>(null);
  const button = useRef<HTMLButtonElement>(null);
  const entries = () => [...element.current!.querySelectorAll<HTMLButtonElement>('[role=menuitem]')];
  const close = () => {
    isOpen.value = false;
    button.current?.focus();
  };
  const toggle = async () => {
    const isWanted = !isOpen.value;
    if (isWanted) await onOpen?.();
    isOpen.value = isWanted;
  };
  useEffect(() => {
    if (!isOpen.value) return;
    entries()[0]?.focus();
    entries()[0]?.parentElement?.scrollIntoView({ block: 'nearest' });
    const onDown = ({ target }: Event) => {
      if (!element.current?.contains(target as Node)) isOpen.value = false;
    };
    addEventListener('pointerdown', onDown);
    return () => removeEventListener('pointerdown', onDown);
  }, [isOpen.value]);
  const onKey = (event: KeyboardEvent) => {
    const all = entries();
    const step = STEPS[event.key];
    if (event.key === 'Escape') close();
    // Shift+Tab leads to the controls above the items.
    else if (event.key === 'Tab') isOpen.value = event.shiftKey && Boolean(head);
    else if (step) all[step(all.indexOf(event.target as HTMLButtonElement), all.length)]?.focus();
    else return;
    if (event.key !== 'Tab') event.preventDefault();
  };
  return (
    <div class="menu" ref={element}>
      <button
        ref={button}
        type="button"
        class={look}
        aria-haspopup="menu"
        aria-expanded={isOpen.value}
        aria-label={children ? undefined : name}
        title={name}
        onClick={toggle}
      >
        {children ?? <Icon name="menu" />}
      </button>
      {isOpen.value && (
        <div class="menu-panel">
          {head?.(close)}
          <div role="menu" tabIndex={-1} aria-label={name} onKeyDown={onKey}>
            {items.map(({ icon, text, isDanger, onChoose }) => (
              <button
                key={text}
                type="button"
                role="menuitem"
                tabIndex={-1}
                class={isDanger ? 'line wrong' : 'line'}
                onClick={() => {
                  // The focus is back before a dialog takes it, which gives it back when it closes.
                  close();
                  onChoose();
                }}
              >
                <Icon name={icon} />
                {text}
              </button>
            ))}
          </div>
        </div>
      )}
    </div>
  );
};
