// Writing a post on any page: a button in the frame, the key N, and the dialog that both open.
import { type Signal, signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { go, place } from '../address';
import { drafts, type Written } from '../api/outbox';
import { Dialog } from '../parts/Dialog';
import { Icon } from '../parts/Icon';
import { me } from '../state';
import { texts } from '../texts';
import { postDraft } from './drafts';
import { announce } from './Sent';
import { WriteForm } from './WriteForm';

/** What the key N types in Latin layouts, and in the Korean one. */
const KEYS = ['n', 'ㅜ'];
/** On a phone the button floats, and would cover the controls of these pages. */
const PAGES_WITH_CONTROLS = /^\/(chat|drive|links|moderation|notifications\/settings|sessions|settings)(\/|$)/;

const opened = signal<{ title: string; writing: Signal<Written> } | null>(null);

/** Opens the dialog on a draft. Closing it keeps the draft. */
export function compose(title = texts.value.newPost, writing = postDraft()) {
  opened.value = { title, writing };
}

function close() {
  opened.value = null;
}

function onKey(event: KeyboardEvent) {
  if (!KEYS.includes(event.key) || event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return;
  if (document.querySelector('dialog[open], :is(input, textarea, select, [role=menuitem]):focus')) return;
  event.preventDefault();
  compose();
}

export const ComposeButton = () => {
  const name = texts.value.writePost;
  const isInTheWay = PAGES_WITH_CONTROLS.test(place.value.path);
  return (
    <button
      type="button"
      class={isInTheWay ? 'button primary compose wide-only' : 'button primary compose'}
      aria-label={name}
      aria-keyshortcuts="N"
      title={`${name} (N)`}
      onClick={() => compose()}
    >
      <Icon name="write" />
      <span class="wide-only">{name}</span>
    </button>
  );
};

/** The place of the dialog in the app, for one account. */
export const Composing = () => {
  const said = texts.value;
  useEffect(() => {
    addEventListener('keydown', onKey);
    return () => {
      removeEventListener('keydown', onKey);
      close();
    };
  }, []);
  // Only feeds and threads list refused posts.
  const refused = drafts.value.findLast((it) => it.problem && it.user === me.value?.user);
  useEffect(() => {
    if (refused && !document.querySelector('.draft'))
      announce(said.postRefused, { text: said.seePost, run: () => go('/') });
  }, [refused?.id]);
  return (
    opened.value && (
      <Dialog title={opened.value.title} onClose={close}>
        <WriteForm writing={opened.value.writing} isOpen onSent={close} />
        <button type="button" class="plain tool corner" aria-label={said.close} onClick={close}>
          <Icon name="close" />
        </button>
      </Dialog>
    )
  );
};
