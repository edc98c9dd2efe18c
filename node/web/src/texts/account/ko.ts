import type { Texts } from './en';

export const ko: Texts = {
  passwordIntro: '이 기기에서는 로그인이 유지돼요.',
  currentPassword: '현재 비밀번호',
  newPassword: '새 비밀번호',
  endSessions: '다른 모든 기기에서 로그아웃',
  endAccessKeys: '프로그램용 액세스 키 모두 삭제',
  passwordChanged: '비밀번호를 바꿨어요.',

  handleIntro: (handle) =>
    `지금 아이디는 @${handle}입니다. 바꾸면 프로필 주소는 달라지지만, 글 링크는 그대로 열려요. 이전 아이디는 30일 동안 나만 다시 쓸 수 있어요. 아이디는 30일에 3번까지 바꿀 수 있어요.`,
  newHandle: '새 아이디',
  handleChanged: (handle) => `아이디를 바꿨어요. 이제 @${handle} 아이디로 로그인하세요.`,

  deletionIntro:
    '프로필, 글, 댓글, 메시지, 파일, 드라이브, 팔로우가 모두 삭제되고 되돌릴 수 없어요. 보관하려면 먼저 데이터를 내려받으세요. 내려받는 데이터에는 파일 목록만 있고 파일 내용은 없어요.',
  deletionSure: (handle) => `@${handle} 계정을 영구히 삭제할게요`,

  reset: '비밀번호 재설정',
  resetIntro: '받은 재설정 코드를 입력하세요. 코드는 한 시간 동안 한 번만 쓸 수 있어요.',
  resetCode: '재설정 코드',
  passwordReset: '비밀번호를 바꿨어요. 새 비밀번호로 로그인하세요.',
};
