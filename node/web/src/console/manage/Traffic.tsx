// What decides how requests are served: feature flags, rate limits and the edge cache.
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { CacheCards } from '../Cards';
import { number } from '../format';
import { List, Page } from '../forms/List';
import type { Values } from '../forms/shape';
import { Delete, Edit, Task } from '../forms/Task';
import { status } from '../session';
import { texts as common } from '../texts';
import { texts, time, word } from './texts';

function variantsOf(flag: Values) {
  const names = (flag['variants'] as { name?: string }[]).flatMap((it) => it.name ?? []);
  return { default_variant: names, variant: names };
}

function ruleOf({ variant, percent = 100, when = [] }: Schemas['FlagRule']) {
  const conditions = when.map((it) => `${it.attribute} = ${it.one_of.join(' / ')}`);
  return [texts.value.flags.share(variant, percent), ...conditions].join(', ');
}

export const Flags = () => {
  const said = texts.value.flags;
  const form = {
    route: 'put /operator/flags/{key}' as const,
    said: said.create,
    choices: variantsOf,
    advanced: ['variants', 'targeting'],
  };
  return (
    <Page title={common.value.flagsPage}>
      <List
        said={said}
        read={(it) => call('get', '/v2/operator/flags', it)}
        row={(it) => ({
          key: it.key,
          name: (
            <>
              {it.key}
              {it.is_public && <span class="paused">{said.public}</span>}
              {it.is_disabled && <span class="paused">{word('off')}</span>}
            </>
          ),
          rules: it.targeting ? 'JsonLogic' : it.rules?.map(ruleOf).join('\n') || '–',
          otherwise: it.is_disabled && it.targeting ? said.ownDefault : it.default_variant,
        })}
        actions={({ key, ...flag }) => (
          <>
            <Edit {...form} about={key} fixed={{ key }} initial={flag} />
            <Delete route="delete /operator/flags/{key}" about={key} fixed={{ key }} text={said.delete} />
          </>
        )}
      >
        <Task {...form} look="primary" initial={{ default_variant: 'off' }} />
      </List>
    </Page>
  );
};

export const Limits = () => {
  const said = texts.value.limits;
  const form = {
    route: 'put /operator/limits/{name}' as const,
    said: said.create,
    advanced: ['algorithm', 'burst', 'costs', 'exempt'],
  };
  return (
    <Page title={common.value.limitsPage}>
      <List
        said={said}
        read={(it) => call('get', '/v2/operator/limits', it)}
        row={({ rule, source, counts }) => ({
          key: rule.name,
          name: (
            <>
              {rule.name}
              {rule.mode && rule.mode !== 'enforce' && <span class="paused">{word(rule.mode)}</span>}
              {source === 'settings' && <small>{common.value.gateway.ofSettings}</small>}
              {!!rule.exempt?.length && <small>{said.exempt(rule.exempt.join(', '))}</small>}
            </>
          ),
          limit:
            rule.algorithm === 'parallel'
              ? said.atOnce(number(rule.limit))
              : said.rate(number(rule.limit), number(rule.window_seconds ?? 60)),
          by: rule.by?.map(word).join(', ') || '–',
          routes: rule.routes?.join('\n') || texts.value.form.all,
          passed: number(counts.passed),
          refused: rule.mode === 'dry_run' ? said.wouldRefuse(number(counts.would_refuse)) : number(counts.refused),
        })}
        actions={({ rule: { name, ...rule }, source }) => (
          <>
            <Edit {...form} about={name} fixed={{ name }} initial={rule} />
            {source === 'operator' && (
              <Delete route="delete /operator/limits/{name}" about={name} fixed={{ name }} text={said.delete} />
            )}
          </>
        )}
      >
        <Task {...form} look="primary" initial={{ by: ['address'] }} />
      </List>
    </Page>
  );
};

export const Cache = () => {
  const said = texts.value.purges;
  const targetOf = ({ target }: Schemas['Purge']) =>
    target === 'all' ? said.everything : 'url' in target ? target.url : said.tagged(target.tag);
  return (
    <Page title={common.value.cachePage}>
      {status.value && (
        <div class="desk-cards">
          <CacheCards of={status.value.cache} />
        </div>
      )}
      <List
        said={said}
        read={(it) => call('get', '/v2/operator/purges', it)}
        row={(it) => ({ key: it.created_at, target: targetOf(it), time: time(it.created_at) })}
      >
        <Task route="post /operator/purges" said={said.url} />
        <Task route="post /operator/purges" said={said.tag} />
        <Task route="post /operator/purges" said={said.all} fixed={{ all: true }} look="danger" />
      </List>
    </Page>
  );
};
