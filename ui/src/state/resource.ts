// Results of requests, as hooks. Outdated requests are cancelled, and failed ones run again when the server returns.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Caller, isOnline } from "../api/http";
import { tenant } from "./session";

export interface Resource<T> {
  /** While a new request runs, this is the previous result, so that the page does not jump. */
  data?: T;
  error?: unknown;
  isLoading: boolean;
  reload(): void;
}

interface Options {
  /** While this is true, no request starts. */
  waits?: boolean;
  /** Repeats the request so many milliseconds after each result, while the tab is visible. */
  every?: number;
}

/** Calls `load` whenever the tenant or the content of `inputs` changes. */
export function useResource<T>(
  load: (caller: Caller) => Promise<T>,
  inputs: unknown[],
  { waits = false, every }: Options = {},
): Resource<T> {
  const [attempt, setAttempt] = useState(0);
  const [result, setResult] = useState<{ key?: string; attempt?: number; data?: T; error?: unknown }>({});
  const key = JSON.stringify([tenant.value, inputs]);
  const reload = () => setAttempt((count) => count + 1);
  const finished = useRef("");

  // An ordinary effect would wait for the next frame, and the server can work while that is drawn.
  useLayoutEffect(() => {
    const request = `${attempt} ${key}`;
    if (waits || finished.current === request) return;
    const controller = new AbortController();
    const finish = (outcome: { data?: T; error?: unknown }) => {
      if (controller.signal.aborted) return;
      finished.current = request;
      // A failed repetition keeps what is on the screen.
      setResult((old) => ({ key, attempt, data: old.key === key ? old.data : undefined, ...outcome }));
    };
    load({ tenant: tenant.peek(), signal: controller.signal }).then(
      (data) => finish({ data }),
      (error) => finish({ error }),
    );
    return () => controller.abort();
  }, [key, attempt, waits]);

  useEffect(() => {
    if (!every) return;
    const timer = setInterval(() => {
      if (document.hidden) return;
      clearInterval(timer);
      reload();
    }, every);
    return () => clearInterval(timer);
  }, [result, every]);

  // Trying again counts as loading, but a regular repetition does not.
  const isRetrying = result.error !== undefined && result.attempt !== attempt && !every;
  const isCurrent = result.key === key && !isRetrying;
  useReconnect(isCurrent && result.error !== undefined, reload);
  return { data: result.data, error: isCurrent ? result.error : undefined, isLoading: !isCurrent, reload };
}

/** Calls `retry` when the server is back, if something has failed. */
export function useReconnect(hasFailed: boolean, retry: () => void) {
  const online = isOnline.value;
  useEffect(() => {
    if (online && hasFailed) retry();
  }, [online]);
}

/** The state of something that the user starts, such as submitting a form. */
export function useAction(action: (caller: Caller) => Promise<unknown>) {
  const [state, setState] = useState<{ isRunning: boolean; error?: unknown }>({ isRunning: false });
  async function start(event?: Event) {
    event?.preventDefault();
    setState({ isRunning: true });
    try {
      await action({ tenant: tenant.peek() });
      setState({ isRunning: false });
    } catch (error) {
      setState({ isRunning: false, error });
    }
  }
  return { ...state, start };
}
