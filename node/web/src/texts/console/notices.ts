// Texts of the console's notices about backups and restores.
export const en = {
  noQuorum: 'No quorum',
  noQuorumText: 'Start the missing nodes. If they are gone for good, keep all data folders and see docs/disasters.md:',
  paused: 'The cluster is paused',
  pausedText: 'Schedules, queues, functions and crawls wait, and alerts are not sent.',
  resume: 'Resume',
  resumeSure: 'Resume the cluster?',
  resumeText:
    'All work that is due starts at once, and may send mail and call other servers. A drill should stay paused.',
  backups: {
    backup_missing: 'No backup',
    backup_overdue: 'Old backup',
    backup_damaged: 'Damaged backup',
    backup_manual_failed: 'The last manual backup has failed',
  } as Record<string, string>,
  backupFailed: 'Backup problem',
  locked: 'Credentials cannot be opened',
  lockedText: 'Give the nodes the secret that sealed them, or issue them anew (docs/secrets.md). To list them:',
  lockedReceiver: 'Cannot be opened: set it again',
};

export const ko: typeof en = {
  noQuorum: '정족수가 없습니다',
  noQuorumText: '중단된 노드를 시작하세요. 되살릴 수 없다면 데이터 폴더를 모두 보존하고 docs/disasters.md를 보세요:',
  paused: '클러스터가 일시 중지되었습니다',
  pausedText: '일정, 대기열, 함수, 크롤이 대기하며 경보도 보내지 않습니다.',
  resume: '재개',
  resumeSure: '클러스터를 재개할까요?',
  resumeText:
    '밀린 작업이 곧바로 시작되어 메일을 보내거나 다른 서버를 호출할 수 있습니다. 복구 훈련 중이라면 재개하지 마세요.',
  backups: {
    backup_missing: '백업이 없습니다',
    backup_overdue: '백업이 오래되었습니다',
    backup_damaged: '백업이 손상되었습니다',
    backup_manual_failed: '마지막 수동 백업이 실패했습니다',
  },
  backupFailed: '백업에 문제가 있습니다',
  locked: '열 수 없는 자격 증명이 있습니다',
  lockedText: '봉인할 때 쓴 비밀 키를 노드에 지정하거나 새로 발급하세요 (docs/secrets.md). 목록 보기:',
  lockedReceiver: '열 수 없음: 다시 설정하세요',
};
