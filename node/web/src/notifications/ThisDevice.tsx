import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { stateOfPush, turnOff, turnOn } from './push';
import { texts } from './texts';

const DECLINED = 'push-declined';

/** Offers notifications on this device, until they are on or the user wants none. */
export const Offer = () => {
  const isDeclined = useSignal(localStorage.getItem(DECLINED) !== null);
  if (isDeclined.value || stateOfPush() !== 'off') return null;
  const decline = () => {
    localStorage.setItem(DECLINED, 'yes');
    isDeclined.value = true;
  };
  return (
    <section class="offer">
      <Icon name="bell" />
      <p>{texts.value.push.off}</p>
      <TurnOn>
        <button type="button" class="plain" onClick={decline}>
          {texts.value.notNow}
        </button>
      </TurnOn>
    </section>
  );
};

/** Whether this device gets notifications, and what to do about it. */
export const Device = ({ onChange }: { onChange: () => Promise<void> }) => {
  const { isBusy, error, run } = useWork();
  const { push, turnOff: name } = texts.value;
  const state = stateOfPush();
  const end = () =>
    run(async () => {
      await turnOff();
      await onChange();
    });
  return (
    <div class="device">
      <p>{push[state]}</p>
      {state === 'off' && <TurnOn onChange={onChange} />}
      {state === 'on' && (
        <button type="button" class="button" disabled={isBusy} onClick={end}>
          {name}
        </button>
      )}
      <Problem error={error.value} />
    </div>
  );
};

const TurnOn = ({ children, onChange }: { children?: ComponentChildren; onChange?: () => Promise<void> }) => {
  const { isBusy, error, run } = useWork();
  const obstacle = useSignal<Awaited<ReturnType<typeof turnOn>>>(null);
  const ask = () =>
    run(async () => {
      obstacle.value = await turnOn();
      await onChange?.();
    });
  return (
    <>
      <div class="row">
        {children}
        <button type="button" class="button primary" disabled={isBusy} onClick={ask}>
          {texts.value.turnOn}
        </button>
      </div>
      <p role="status">{obstacle.value && texts.value.obstacles[obstacle.value]}</p>
      <Problem error={error.value} />
    </>
  );
};
