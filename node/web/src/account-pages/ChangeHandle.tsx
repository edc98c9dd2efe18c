import { showHandle } from '../account';
import { call } from '../api/client';
import { HandleField, handleIn } from '../parts/fields';
import { me } from '../state';
import { texts as common } from '../texts';
import { Form } from './Form';
import { texts } from './texts';

export const ChangeHandle = () => {
  const said = texts.value;
  const title = common.value.changeHandle;
  const send = async (field: (name: string) => string) => {
    const { handle } = await call('put', '/v2/me/handle', { body: { handle: handleIn(field('handle')) } });
    showHandle(handle);
    return said.handleChanged(handle);
  };
  return (
    <Form title={title} intro={said.handleIntro(me.value!.handle)} action={title} onSend={send}>
      <HandleField label={said.newHandle} isNew />
    </Form>
  );
};
