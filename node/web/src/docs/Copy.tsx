import { useSignal } from '@preact/signals';
import { useRef } from 'preact/hooks';
import { texts } from './texts';

// A command that can be taken along. Browsers lend the clipboard over HTTPS only: elsewhere the text is selected.
export const Copy = ({ text }: { text: string }) => {
  const [shown, isCopied] = [useRef<HTMLPreElement>(null), useSignal(false)];
  const copy = async () => {
    getSelection()!.selectAllChildren(shown.current!);
    isCopied.value = await (navigator.clipboard?.writeText(text).then(
      () => true,
      () => false,
    ) ?? false);
    setTimeout(() => {
      isCopied.value = false;
    }, 2_000);
  };
  return (
    <div class="docs-copy">
      <pre ref={shown} tabIndex={0} role="group" aria-label="curl">
        {text}
      </pre>
      <button type="button" class="plain" onClick={copy}>
        {isCopied.value ? texts.value.copied : texts.value.copy}
      </button>
    </div>
  );
};
