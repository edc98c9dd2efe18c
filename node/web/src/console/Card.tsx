import type { ComponentChildren } from 'preact';

type Props = { id: string; title: string; figures?: [string, ComponentChildren][]; children?: ComponentChildren };

/** Figures of one subject, with remarks or buttons below them. */
export const Card = ({ id, title, figures = [], children }: Props) => (
  <section class="desk-card" id={id}>
    <h2>{title}</h2>
    {figures.length > 0 && (
      <dl>
        {figures.map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
    )}
    {children}
  </section>
);
