// The page of entities. Its code is that of the plain console.
import { useEffect, useRef } from 'preact/hooks';
import { mount } from '../../plain/entities.js';
import { language } from '../texts';
import { token } from './session';
import { useTitle } from './telemetry/parts';
import { texts } from './texts';
import '../../plain/entities.css';

export const Entities = () => {
  const root = useRef<HTMLDivElement>(null);
  useTitle(texts.value.entitiesPage);
  useEffect(() => mount(root.current!, token.value ?? '', language.value), [token.value, language.value]);
  return <div class="entities" ref={root} />;
};
