// Feature flags.
import type { Schemas } from 'roost-sdk';
import { call } from '../../../api/client';
import { Act } from '../Act';
import { texts } from '../texts';
import { useWatched } from '../watched';
import { Editor } from './Editor';
import { asOperator, polling, Section, Table } from './parts';

type Definition = Omit<Schemas['SetFlag'], 'key'>;

const PATH = '/v2/operator/flags/{key}';
// The server fills in the other fields.
const EXAMPLE = { default_variant: 'off', rules: [{ variant: 'on', percent: 10 }] } as Definition;

export const Flags = () => {
  const said = texts.value.gateway;
  const { value, error, again } = useWatched('flags', () => call('get', '/v2/operator/flags', polling()));
  const save = (key: string, body: Definition) =>
    call('put', PATH, { ...asOperator(), path: { key }, body }).then(again);
  const rows = value.value?.items.map(({ key, ...flag }) => ({
    key,
    name: (
      <>
        {key}
        {flag.is_public && <span class="paused">{said.public}</span>}
        {flag.is_disabled && <span class="paused">{said.disabled}</span>}
      </>
    ),
    defaultVariant: flag.default_variant,
    rules: flag.targeting ? 'JsonLogic' : (flag.rules?.length ?? 0),
    actions: (
      <div class="acts">
        <Editor name={key} label={said.edit} body={flag} onSave={save} />
        <Act
          title={said.deleteSure(key)}
          text={said.deleteFlagText}
          label={said.delete}
          about={key}
          isDanger
          onDo={() => call('delete', PATH, { ...asOperator(), path: { key } }).then(again)}
        />
      </div>
    ),
  }));
  const create = <Editor taken={rows?.map((it) => it.key) ?? []} label={said.newFlag} body={EXAMPLE} onSave={save} />;
  return (
    <Section id="flags" count={rows?.length} error={error.value} action={create}>
      <Table columns={['name', 'defaultVariant', 'rules', 'actions']} rows={rows} />
    </Section>
  );
};
