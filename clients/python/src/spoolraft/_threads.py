"""Daemon threads, which cannot keep the process alive if a handler or a request is abandoned."""

import heapq
import itertools
import math
import queue
import threading
import time
from collections import deque
from collections.abc import Callable


def start_thread(name: str, target: Callable[[], None]) -> threading.Thread:
    thread = threading.Thread(target=target, name=f"spoolraft-{name}", daemon=True)
    thread.start()
    return thread


class Task:
    """One call of a function that raises nothing. `on_done` may be called in any thread."""

    def __init__(self, function: Callable[[], object], on_done: Callable[[], object] = lambda: None) -> None:
        self.done = False
        self.abandoned = False  # its thread is not used again
        self._function = function
        self._on_done = on_done

    def run(self) -> None:
        self._function()

    def finish(self) -> None:
        """Follows `run`, when the thread is available again."""
        self.done = True
        self._on_done()


class Pool:
    """Runs tasks in lasting threads, so that thread-local resources such as connections are reused."""

    def __init__(
        self,
        name: str,
        limit: float = math.inf,
        on_exit: Callable[[], None] = lambda: None,
        idle_for: float | None = None,
    ) -> None:
        """With `idle_for`, a thread ends after so many seconds without a task."""
        self._idle_for = idle_for
        self._name = name
        self._spare = limit
        self._on_exit = on_exit
        self._lock = threading.Lock()
        self._idle: list[tuple[threading.Thread, queue.SimpleQueue[Task | None]]] = []
        self._waiting: deque[Task] = deque()
        self._closed = False

    def submit(self, task: Task) -> None:
        """Raises RuntimeError if the system has no threads left."""
        with self._lock:
            if self._idle:
                return self._idle.pop()[1].put(task)  # the latest first, so that a light load uses few threads
            if not self._spare:
                return self._waiting.append(task)
            self._spare -= 1
        inbox: queue.SimpleQueue[Task | None] = queue.SimpleQueue()
        inbox.put(task)
        try:
            start_thread(self._name, lambda: self._serve(inbox))
        except RuntimeError:
            with self._lock:
                self._spare += 1
            raise

    def submit_or_run(self, task: Task) -> None:
        """Uses the caller's thread if the system has no other."""
        try:
            self.submit(task)
        except RuntimeError:
            task.run()
            task.finish()

    def _serve(self, inbox: queue.SimpleQueue[Task | None]) -> None:
        thread = threading.current_thread()
        while task := self._next_task(thread, inbox):
            task.run()
            with self._lock:
                if self._waiting:
                    inbox.put(self._waiting.popleft())
                elif self._closed or task.abandoned:
                    inbox.put(None)
                else:
                    self._idle.append((thread, inbox))
            task.finish()
            del task  # an idle thread must not keep a payload in memory
        self._on_exit()

    def _next_task(self, thread: threading.Thread, inbox: queue.SimpleQueue[Task | None]) -> Task | None:
        try:
            return inbox.get(timeout=self._idle_for)
        except queue.Empty:
            with self._lock:
                if (thread, inbox) in self._idle:
                    self._idle.remove((thread, inbox))
                    self._spare += 1
                    return None
            return inbox.get()

    def close(self, timeout: float = 0) -> None:
        """Ends each thread after its work, and waits for those that are idle."""
        end = time.monotonic() + timeout
        with self._lock:
            self._closed = True
            idle, self._idle = self._idle, []
        for _, inbox in idle:
            inbox.put(None)
        for thread, _ in idle:
            thread.join(end - time.monotonic())


class Timer:
    """Calls quick functions at times on the monotonic clock, in one thread that ends when none is left."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._due: list[tuple[float, int, Callable[[], None]]] = []
        self._order = itertools.count()  # decides between equal times, because functions cannot be compared

    def call_at(self, when: float, function: Callable[[], None]) -> None:
        """Raises RuntimeError if the system has no threads left."""
        with self._changed:
            if not self._due:
                start_thread("timer", self._serve)
            heapq.heappush(self._due, (when, next(self._order), function))
            self._changed.notify()

    def _serve(self) -> None:
        has_more = True
        while has_more:
            with self._changed:
                while (left := self._due[0][0] - time.monotonic()) > 0:
                    self._changed.wait(min(left, threading.TIMEOUT_MAX))
                _, _, function = heapq.heappop(self._due)
                has_more = bool(self._due)
            function()
