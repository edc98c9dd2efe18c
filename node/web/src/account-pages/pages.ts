// The pages that change or delete an account: loaded when one of them is opened.
export { ChangeHandle } from './ChangeHandle';
export { ChangePassword } from './ChangePassword';
export { DeleteAccount } from './DeleteAccount';
export { ResetCode } from './ResetCode';
