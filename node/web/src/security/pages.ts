// The pages for the mail address, the second factor, log-in providers and a forgotten password. They are loaded together.
import '../style/security.css';

export { CodeField } from './fields';
export { ProviderReturn } from './ProviderReturn';
export { ForgotPassword, ResetPassword } from './Reset';
export { Security } from './Security';
