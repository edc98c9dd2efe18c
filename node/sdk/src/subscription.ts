// A subscription that the listeners of a channel share.

export type NewsListener<News> = {
  onNews: (news: News) => void;
  /** Items come from now on, but earlier ones may be missing: read the state over HTTP. It is also called at first. */
  onGap?: () => void;
  /** The server has refused or ended the subscription for good. */
  onRefused?: (refusal: { code: number; reason: string }) => void;
};

/** What a subscription needs of a `Centrifuge`. It is spelled out because generated clients import no package. */
export type LiveSocket = {
  getSubscription(channel: string): LiveSubscription | null;
  newSubscription(channel: string): LiveSubscription;
  removeSubscription(subscription: LiveSubscription | null): void;
};

type LiveSubscription = {
  state: string;
  on(event: string, listener: (...context: never) => void): LiveSubscription;
  off(event: string, listener: (...context: never) => void): LiveSubscription;
  listeners(event: string): unknown[];
  subscribe(): void;
  unsubscribe(): void;
};

/** Follows a channel until the returned function is called. */
export function followChannel<News>(socket: LiveSocket, channel: string, listener: NewsListener<News>) {
  const { onNews, onGap, onRefused } = listener;
  const subscription = socket.getSubscription(channel) ?? socket.newSubscription(channel);
  const onPublication = ({ data }: { data: News }) => onNews(data);
  const onSubscribed = ({ wasRecovering, recovered }: { wasRecovering: boolean; recovered: boolean }) => {
    if (!(wasRecovering && recovered)) onGap?.();
  };
  const onEnded = (context: { code: number; reason: string }) => onRefused?.(context);
  subscription.on('publication', onPublication).on('subscribed', onSubscribed).on('unsubscribed', onEnded);
  if (subscription.state === 'subscribed') onGap?.();
  else subscription.subscribe();
  return () => {
    subscription.off('publication', onPublication).off('subscribed', onSubscribed).off('unsubscribed', onEnded);
    if (subscription.listeners('publication').length || socket.getSubscription(channel) !== subscription) return;
    subscription.unsubscribe();
    socket.removeSubscription(subscription);
  };
}
