import type { Texts } from './en';

export const ko: Texts = {
  invitation: '무엇을 찾고 있나요?',
  syntax: '단어, "문구", #태그, @이름을 입력하세요. -단어는 결과에서 빼요.',
  sharedWithYou: '공유받은 항목',
  kinds: '결과 종류',
  tabs: {
    all: '전체',
    posts: '글',
    people: '사람',
    tags: '태그',
    videos: '동영상',
    pages: '웹',
    files: '파일',
    drive: '드라이브',
    messages: '메시지',
  },
  sorts: { relevance: '관련도순', newest: '최신순', oldest: '오래된 순' },
  results: '검색 결과',
  total: (count) => `결과 ${count.toLocaleString('ko')}개`,
  matchings: {
    similar: '정확히 일치하는 결과가 없어 비슷한 결과를 보여 드려요.',
    any: '모든 단어가 들어 있는 결과가 없어 일부만 일치하는 결과를 보여 드려요.',
  },
  partial: '일부 결과가 빠져 있을 수 있어요. 잠시 후 다시 시도해 주세요.',
  nothing: '검색 결과가 없어요',
  nothingMore: '다른 단어로 검색하거나 단어 수를 줄여 보세요.',
  forget: '검색 기록에서 삭제',
  forgetHint: '이전에 검색한 내용이에요. Delete 키로 삭제할 수 있어요.',
  forgetAll: '검색 기록 모두 삭제',
};
