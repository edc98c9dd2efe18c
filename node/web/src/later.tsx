import { signal } from '@preact/signals';
import type { ComponentType, VNode } from 'preact';
import { Unreachable } from 'roost-sdk';
import { Problem } from './parts/Problem';

/** A page that is loaded when it is opened. `waiting` stands there meanwhile. */
export function later<Props extends object>(
  load: () => Promise<ComponentType<Props>>,
  waiting: VNode | null = null,
): ComponentType<Props> {
  const page = signal<ComponentType<Props> | null>(null);
  const error = signal<unknown>(null);
  let isAsked = false;
  const ask = () => {
    isAsked = true;
    load().then(
      (it) => {
        page.value = it;
      },
      (reason) => {
        error.value = new Unreachable(String(reason));
      },
    );
  };
  return (props) => {
    if (!isAsked) ask();
    const Page = page.value;
    if (Page) return <Page {...props} />;
    return error.value ? <Problem error={error.value} onRetry={() => location.reload()} /> : waiting;
  };
}
