// Input methods (IME), which compose a Korean syllable or a Japanese word from several keys.

/** Safari ends a composition before it tells of the key that did so, which then has this code. */
const IME_KEY_CODE = 229;

/** Whether a key belongs to a composition, and so means nothing to the page. */
export const isImeKey = ({ isComposing, keyCode }: KeyboardEvent) => isComposing || keyCode === IME_KEY_CODE;

/** Commits a composition. Without this, the input method writes its syllable again after the value was changed. */
export function endComposition(field: HTMLElement) {
  field.blur();
  field.focus();
}
