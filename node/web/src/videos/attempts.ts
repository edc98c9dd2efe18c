import { isPassing } from 'roost-sdk';
import { newAddress } from './known';
import type { Wanted } from './stream';

const ATTEMPTS_MAX = 4;
const PAUSE_MS = 1_500;
const pause = (time: number) => new Promise((resolve) => setTimeout(resolve, time));

/** Loads a video under a new address when that has failed, and waits as long as there is no connection. */
export function attempts({ id, onFailure }: Pick<Wanted, 'id' | 'onFailure'>, load: (address: string) => void) {
  let [count, isOver] = [0, false];
  const again = async (error: unknown) => {
    count += 1;
    if (count > ATTEMPTS_MAX) return onFailure(error);
    try {
      // The first time, it was most likely the address that had ended.
      if (count > 1) await pause(PAUSE_MS);
      const address = await patiently(() => newAddress(id));
      if (!isOver) load(address);
    } catch (reason) {
      onFailure(reason);
    }
  };
  return {
    again,
    arrived: () => {
      count = 0;
    },
    end: () => {
      isOver = true;
    },
  };
}

/** Asks until there is an answer. */
async function patiently<Value>(ask: () => Promise<Value>): Promise<Value> {
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (!isPassing(error)) throw error;
      await pause(PAUSE_MS);
    }
  }
}
