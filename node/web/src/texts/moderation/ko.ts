import type { Texts } from './en';

export const ko: Texts = {
  rules: '규칙',
  noRules: '이 사이트에는 공개된 규칙이 없어요.',
  contact: '연락처',
  registration: '가입',
  modes: {
    open: '누구나 계정을 만들 수 있어요.',
    invitation: '계정을 만들려면 초대 코드가 필요해요.',
    approval: '새 계정은 운영진이 승인한 뒤에 쓸 수 있어요.',
    closed: '이 사이트는 새 계정을 받지 않아요.',
  },
  acceptRules: '이 규칙을 지키겠습니다.',
};
