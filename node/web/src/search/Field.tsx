import type { ComponentChildren, RefObject } from 'preact';
import { useEffect, useLayoutEffect } from 'preact/hooks';
import { Icon } from '../parts/Icon';
import { isImeKey } from '../parts/ime';
import { QUERY_CHARS_MAX } from './rules';
import '../style/search.css';

type Props = {
  field: RefObject<HTMLInputElement | null>;
  label: string;
  /** The first value. The field is uncontrolled: writing its value would break the composition of a syllable. */
  initial: string;
  onType: (text: string) => void;
  onSubmit: (text: string) => void;
  /** More attributes of the input. */
  attributes?: object;
  children?: ComponentChildren;
};

/** A search form. It takes the focus if it is empty at first. */
export const Field = ({ field, label, initial, onType, onSubmit, attributes, children }: Props) => {
  useLayoutEffect(() => {
    field.current!.value = initial;
  }, []);
  useEffect(() => {
    if (!initial) field.current?.focus();
  }, []);
  return (
    <search class="search-box">
      <form
        onKeyDown={(event) => event.key === 'Enter' && isImeKey(event) && event.preventDefault()}
        onSubmit={(event) => {
          event.preventDefault();
          onSubmit(field.current!.value);
        }}
      >
        <div class="field with-icon">
          <Icon name="search" />
          <input
            {...attributes}
            ref={field}
            type="search"
            name="q"
            dir="auto"
            aria-label={label}
            placeholder={label}
            autocapitalize="none"
            autocomplete="off"
            spellcheck={false}
            maxLength={QUERY_CHARS_MAX}
            onInput={(event) => onType(event.currentTarget.value)}
          />
        </div>
        {children}
      </form>
    </search>
  );
};
