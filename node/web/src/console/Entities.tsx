// The pages of entities and workflows. Their code is that of the plain console.
import { useEffect, useRef } from 'preact/hooks';
import { mount as mountEntities } from '../../plain/entities.js';
import { mount as mountWorkflows } from '../../plain/workflows.js';
import { language } from '../texts';
import { token } from './session';
import { useTitle } from './telemetry/parts';
import { texts } from './texts';
import '../../plain/entities.css';

const PlainPage = ({ title, mount }: { title: string; mount: typeof mountEntities }) => {
  const root = useRef<HTMLDivElement>(null);
  useTitle(title);
  useEffect(() => mount(root.current!, token.value ?? '', language.value), [token.value, language.value]);
  return <div class="entities" ref={root} />;
};

export const Entities = () => <PlainPage title={texts.value.entitiesPage} mount={mountEntities} />;
export const Workflows = () => <PlainPage title={texts.value.workflowsPage} mount={mountWorkflows} />;
