import { Refusal } from 'roost-sdk';
import { explain } from '../texts';
import { texts } from './texts';

const whyOf = (error: unknown) => (error instanceof Refusal && texts.value.problems[error.code]) || explain(error);

/** What has gone wrong, said aloud too. */
export const Alert = ({ error }: { error: unknown }) => (
  <p class="wrong" role="alert">
    {error ? whyOf(error) : ''}
  </p>
);
