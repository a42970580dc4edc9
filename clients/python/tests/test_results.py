"""Results, progress and waiting, on real servers."""

import asyncio
import contextlib
import json
import os
import pickle
import socket
import subprocess
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import urllib3
from conftest import Observed, Spool, run_once, until, working

import spoolraft
from spoolraft import DedupKey, Delivery, Message, Settlement, Unsuccessful, WaitTimeout

slow = pytest.mark.skipif(os.environ.get("TEST_TIER") == "ci", reason="needs TEST_TIER=all: takes seconds")

MAX_RESULT = 1 << 20
PATIENCE = 120


@pytest.fixture
def spool(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> Spool:
    monkeypatch.setattr("spoolraft._receiver.POLL_WAIT", 1)  # a worker stops only after its poll
    spool.client.update_queue("q", resultRetentionSeconds=3600, maxRetries=3)
    return spool


def only_status(spool: Spool) -> spoolraft.Status:
    [listed] = spool.client.list_messages("q") + spool.client.list_results("q")
    return spool.client.status(listed["id"])


def finish(spool: Spool, payloads: int, result: Callable[[Delivery], Any] = lambda job: job.payload) -> None:
    while payloads:
        jobs = spool.client.receive_batch("q", min(payloads, 1000))
        spool.client.settle_batch(Settlement(job, result=result(job)) for job in jobs)
        payloads -= len(jobs)


class Refusing(urllib3.PoolManager):
    """Refuses the requests that carry a result or a report, as long as it has a status for them."""

    def __init__(self, status: int, body: dict[str, str] | None) -> None:
        super().__init__(maxsize=10)
        self.status = status
        self.refusals = 0
        self._body = json.dumps(body).encode() if body else b""

    def urlopen(self, method: str, url: str, redirect: bool = True, **options: Any) -> urllib3.BaseHTTPResponse:
        has_output = "/ack-with-result" in url or "/progress" in url or b"payloadBase64" in (options.get("body") or b"")
        if not self.status or not has_output:
            return super().urlopen(method, url, redirect, **options)
        self.refusals += 1
        return urllib3.HTTPResponse(self._body, status=self.status, preload_content=False)


async def echo_later(job: Delivery) -> bytes:
    await job.report_async("begun")
    return job.payload


@pytest.mark.parametrize(
    "handler",
    [lambda job: job.payload, *(pytest.param(h, marks=slow) for h in (echo_later, lambda job: echo_later(job)))],
)
def test_each_sender_gets_its_result(spool: Spool, handler: Callable[[Delivery], object]) -> None:
    payloads = [b"", b"\xff", "ü".encode(), b"x" * MAX_RESULT, *(b"%d" % n for n in range(30))]
    with working(spool, handler, concurrency=8), ThreadPoolExecutor(16) as threads:
        statuses = threads.map(lambda payload: spool.client.send_and_wait("q", payload, timeout=PATIENCE), payloads)
        assert [status.raw_result for status in statuses] == payloads


def test_a_keyed_repeat_gets_the_first_result(spool: Spool) -> None:
    client = spool.client
    with ThreadPoolExecutor() as threads:
        finishing = threads.submit(finish, spool, 1, lambda job: {"for": job.text})
        first, repeat = (
            client.send_and_wait("q", text, dedup_key="März", tenant="acme", timeout=PATIENCE) for text in "ab"
        )
        finishing.result()
    assert first == repeat == client.wait(DedupKey("q", "März"))
    assert (first.data, first.tenant, first.attempts, spool.stats()["results"]) == ({"for": "a"}, "acme", 1, 1)
    assert first.created_at <= first.started_at <= first.finished_at < first.expires_at


@pytest.mark.parametrize(
    ("result", "reason"),
    [("x" * (MAX_RESULT + 1), "the limit is 1048576"), ({7}, "JSON"), ([object()], "JSON"), ("\ud800", "surrogates")],
    ids=["large", "set", "object", "surrogate"],
)
def test_a_result_that_cannot_be_stored_fails_its_job_at_once(spool: Spool, result: object, reason: str) -> None:
    seen = []

    class Watching(spoolraft.Middleware):
        @contextlib.contextmanager
        def handle(self, queue: str, delivery: Delivery) -> Iterator[None]:
            try:
                yield
            except spoolraft.Permanent as e:
                seen.append(str(e))

    spool.client = spool.connect(middleware=[Watching()])
    run_once(spool, lambda _: result)
    with pytest.raises(Unsuccessful, match=f"failed: .*{reason}") as raised:
        spool.client.wait(only_status(spool).id)
    assert (raised.value.status.attempts, [raised.value.status.reason]) == (1, seen)
    assert str(pickle.loads(pickle.dumps(raised.value))) == str(raised.value)


def test_a_return_value_is_ignored_without_the_setting_or_after_a_settlement(spool: Spool) -> None:
    run_once(spool, lambda job: (spool.client.ack(job, result="own"), object()))
    assert only_status(spool).text == "own"
    spool.client.update_queue("q", resultRetentionSeconds=0, force=True)
    run_once(spool, lambda _: object())
    assert spool.stats()["ackedTotal"] == 2


def test_a_job_is_acked_if_its_queue_stops_keeping_results(spool: Spool) -> None:
    run_once(spool, lambda _: spool.client.update_queue("q", resultRetentionSeconds=0, force=True))
    assert spool.stats()["ackedTotal"] == 1


def test_a_result_that_a_proxy_refuses_fails_its_job(spool: Spool) -> None:
    spool.client = spool.connect(pool=Refusing(413, None))
    run_once(spool, lambda _: "result")
    status = only_status(spool)
    assert (status.state, status.attempts) == ("failed", 1)
    assert "the result is too large: A proxy" in status.reason


@slow
def test_a_full_node_loses_only_progress(
    spool: Spool, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("spoolraft._settler.ERROR_PAUSE", 0)
    pool = Refusing(507, {"message": "Full.", "kind": "node_full"})
    spool.client = spool.connect(pool=pool)
    sent = spool.client.send("q", "job")
    with working(spool, lambda job: job.report("half") or "result"):
        until(lambda: pool.refusals > 4)
        assert spool.client.status(sent).state == "running"
        pool.status = 0
        status = spool.client.wait(sent, timeout=PATIENCE)
    assert (status.text, status.attempts) == ("result", 1)
    assert "its progress may be missing" in caplog.text
    assert caplog.text.count("stays leased until its result is stored") == 1


def test_a_report_shows_progress_and_notices_a_cancellation(spool: Spool) -> None:
    client = spool.client
    seen = []

    def handler(job: Delivery) -> None:
        job.report({"page": 3})
        status = client.status(job.stable_id)
        seen.extend([status.state, status.progress_data, client.cancel(job.id).state])
        try:
            job.report({"page": 4})
        except spoolraft.Cancelled:
            seen.append(job.cancel_reason)
            raise

    run_once(spool, handler)
    assert seen == ["running", {"page": 3}, "cancelled", "lost"]
    assert only_status(spool).progress_text == '{"page":3}'


def test_mistakes_are_named(spool: Spool) -> None:
    client = spool.client
    client.create_queue("plain")
    kept = client.send("q", "job")
    job = spool.receive()
    for call, error, text in [
        (lambda: client.report(job, {0.5}), TypeError, "cannot hold the progress"),
        (lambda: client.report(job, "x" * (MAX_RESULT + 1)), ValueError, "the limit is"),
        (lambda: job.report("half"), RuntimeError, "Client.report"),
        (lambda: Settlement(job, "nack", result="x"), ValueError, "only to ack"),
        (lambda: client.wait("march"), ValueError, "DedupKey"),
        (lambda: client.wait(job), TypeError, "DedupKey"),
        (lambda: client.wait(DedupKey("q", "unknown")), spoolraft.Refused, "message_not_found"),
        (lambda: client.status("99999-1"), spoolraft.Refused, "message_not_found"),
        (lambda: client.wait_all([kept, "99999-1"], timeout=15), spoolraft.Refused, "message_not_found"),
        (lambda: client.status(kept).data, Unsuccessful, "is still running"),
        (lambda: client.send_and_wait("plain", "job"), spoolraft.OutcomeUnknown, "is stored.*results_disabled"),
        (lambda: client.report(spool.receive("plain"), "half"), spoolraft.Refused, "results_disabled"),
    ]:
        with pytest.raises(error, match=text):
            call()


def test_a_timeout_leaves_the_job_alone_and_the_wait_resumes(spool: Spool) -> None:
    client = spool.client
    with pytest.raises(WaitTimeout, match=r"left alone\. To resume") as single:
        client.send_and_wait("q", "job", timeout=0.5)
    with pytest.raises(TimeoutError, match="wait_all") as several:
        client.wait_all(iter([single.value.ref]), timeout=0.1)
    until(lambda: client._waiter()._open == 0)
    finish(spool, 1)
    assert client.wait(pickle.loads(pickle.dumps(single.value)).ref).text == "job"
    assert [status.text for status in client.wait_all(several.value.ref)] == ["job"]


@slow
def test_a_timeout_resumes_beyond_the_window_of_its_key(spool: Spool) -> None:
    spool.client.send("q", "job", dedup_key="k")
    with pytest.raises(WaitTimeout) as timeout:
        spool.client.wait(DedupKey("q", "k"), timeout=5)
    spool.client.update_queue("q", dedupWindowSeconds=0, force=True)
    finish(spool, 1)
    assert spool.client.wait(timeout.value.ref).text == "job"


def test_a_result_may_be_any_json_value(spool: Spool) -> None:
    for value, want in (0, 0), (False, False), ((1.5, "a"), [1.5, "a"]):
        sent = spool.client.send("q", "job")
        finish(spool, 1, lambda _, value=value: value)
        assert spool.client.status(sent).data == want


def test_a_request_that_nobody_awaits_is_aborted(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("spoolraft._waiter.FIRST_POLL_WAIT", 60)
    client = spoolraft.AsyncClient(spool.nodes, "test", spool=spool.name)
    sent = spool.client.send("q", "job")
    with pytest.raises(TimeoutError):
        asyncio.run(asyncio.wait_for(client.wait(sent), 0.2))
    checks = iter(range(600))  # half of the poll's time
    until(lambda: client.sync._waiter()._open == 0 or next(checks) < 0)


@slow
def test_a_wait_follows_its_job_and_outlasts_the_timeout_of_a_request(spool: Spool) -> None:
    routes: list[str] = []
    client = spool.connect(timeout=0.2, pool=Observed(routes.append))
    key = "k" * 200
    spool.client.send("q", "first", dedup_key=key)
    with pytest.raises(WaitTimeout), pytest.MonkeyPatch.context() as patch:
        patch.setattr("spoolraft._transport.LARGE_BODY", 100)
        client.wait(DedupKey("q", key), timeout=0.7)
    assert routes == ["wait"]
    spool.client.ack_and_send(spool.receive(), "q", Message("second"))
    finish(spool, 1)
    assert spool.client.wait(DedupKey("q", key)).text == "second"


def test_a_join_gets_every_ending_in_order(spool: Spool) -> None:
    client = spool.client
    sent = client.send_batch("q", [Message(str(n)) for n in range(1203)])
    client.fail(spool.receive(), reason="no paper")
    client.ack(spool.receive())
    assert client.cancel(sent[2]).state == "cancelled"
    with ThreadPoolExecutor() as threads:
        joined = threads.submit(client.wait_all, sent, timeout=PATIENCE)
        finish(spool, 1200)
        failed, empty, cancelled, *others = joined.result()
    assert [status.data for status in others] == list(range(3, 1203))
    assert client.cancel(sent[3]).data == 3
    assert (empty.data, empty.text, client.wait_all([])) == (None, "", [])
    for status, text in (failed, "failed: no paper"), (cancelled, "was cancelled"):
        with pytest.raises(Unsuccessful, match=text):
            _ = status.text
    assert len({item["id"] for item in client.list_results("q", state="succeeded", limit=1100)}) == 1100


@slow
def test_large_results_take_several_requests(spool: Spool) -> None:
    sent = spool.client.send_batch("q", [Message(str(n)) for n in range(10)])
    finish(spool, 10, lambda job: job.payload * MAX_RESULT)
    assert [status.payload for status in spool.client.wait_all(sent)] == [b"%d" % n * MAX_RESULT for n in range(10)]


@slow
def test_many_waiters_share_few_requests_and_threads(spool: Spool) -> None:
    count = 1500
    routes: Counter[str] = Counter()
    pool = Observed(lambda route: routes.update([route]))
    client = spoolraft.AsyncClient(spool.nodes, "test", spool=spool.name, pool=pool)
    sent = spool.client.send_batch("q", [Message(str(n)) for n in range(count)])

    async def main() -> list[spoolraft.Status]:
        threads = threading.active_count()
        waits = asyncio.gather(*(client.wait(one, timeout=PATIENCE) for one in sent))
        await asyncio.to_thread(until, lambda: routes["wait"] and not client.sync._waiter()._gathering)
        assert threading.active_count() - threads < 60
        await asyncio.to_thread(finish, spool, count)
        return await waits

    assert [status.data for status in asyncio.run(main())] == list(range(count))
    assert routes["wait"] < count / 5


def test_the_async_client_has_the_same_calls(spool: Spool) -> None:
    client = spoolraft.AsyncClient(spool.nodes, "test", spool=spool.name)

    async def main() -> None:
        for result in "small", "x" * MAX_RESULT:
            waiting = asyncio.create_task(client.send_and_wait("q", "job", timeout=PATIENCE))
            job = await client.receive("q", wait=60)
            await client.report(job, "half")
            assert (await client.status(job.id)).progress_text == "half"
            await client.ack(job, result=result)
            assert (await waiting).text == result == (await client.wait_all([job.id]))[0].text

    asyncio.run(main())


def test_deleting_a_customer_removes_only_its_results(spool: Spool) -> None:
    client = spool.client
    kept, deleted = (client.send("q", "salaries", tenant=tenant) for tenant in ("acme", "globex"))
    finish(spool, 2)
    assert client.purge_queue("q", tenant="globex") == 0
    assert (client.status(deleted).raw_result, client.list_results("q", tenant="globex")) == (None, [])
    with pytest.raises(Unsuccessful, match="purged"):
        client.wait(deleted)
    client.send_batch("q", [Message("job", tenant=("globex", "initech")[n % 2]) for n in range(4000)])
    assert client.purge_queue("q", tenant="globex") == 2000
    assert client.wait(kept).text == "salaries"


IN_A_PROCESS = """
import os, spoolraft
from concurrent.futures import ThreadPoolExecutor
client = spoolraft.Client()

def call(number):
    assert client.send_and_wait("q", str(number), timeout=120).data == number

call(0)
child = os.fork()
with ThreadPoolExecutor(8) as threads:
    list(threads.map(call, range(16)))
os._exit(child and os.waitpid(child, 0)[1] and 1)
"""


@slow
@pytest.mark.parametrize("patches", ["", "import gevent.monkey; gevent.monkey.patch_all()"])
def test_waits_work_after_a_fork_and_under_gevent(spool: Spool, patches: str) -> None:
    with working(spool, lambda job: job.text, concurrency=4), spool.program(patches + IN_A_PROCESS) as program:
        assert program.wait(PATIENCE) == 0
    assert spool.stats()["results"] == 33


class Nodes:
    """Servers in processes of their own, which a test can kill. Their only API keys are `admin` and `sender`."""

    def __init__(self, binary: Path, work: Path, size: int, cleanup: contextlib.ExitStack) -> None:
        def create_key(name: str, scopes: str) -> str:
            command = [binary, "key", "create", name, "--scopes", scopes, "--file", work / "keys"]
            return subprocess.check_output(command, text=True).strip()

        with contextlib.ExitStack() as held:
            sockets = [held.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3 * size)]
            at = [f"127.0.0.1:{one.getsockname()[1]}" for one in sockets]
        self.admin = create_key("ops", "admin,read,send,receive")
        self.sender = create_key("shop", "send")
        self.urls = [f"http://{address}" for address in at[:size]]
        join = ["--join", ",".join(at[2 * size :]), "--expect", str(size)] if size > 1 else []
        serve = [binary, "serve", *join, "--keys", work / "keys"]
        own = [["--http", at[i], "--peer", at[size + i], "--gossip", at[2 * size + i]] for i in range(size)]
        self._commands = [[*serve, *own[i], "--node-id", f"n{i}", "--data", work / f"n{i}"] for i in range(size)]
        self._cleanup = cleanup
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        self.start(*range(size))
        self.client = spoolraft.Client(self.urls, self.admin, spool="default")
        self.client.create_queue("q", exist_ok=True, resultRetentionSeconds=3600, leaseTimeoutSeconds=300)

    def start(self, *nodes: int) -> None:
        for node in nodes:
            self._processes[node] = subprocess.Popen(self._commands[node])
            self._cleanup.callback(self.kill, node)

    def kill(self, *nodes: int) -> None:
        for node in nodes:
            self._processes[node].kill()
            self._processes[node].wait()

    def leader(self) -> int:
        until(lambda: any(map(self.client._transport._leads, self.urls)))
        return next(i for i, url in enumerate(self.urls) if self.client._transport._leads(url))


@pytest.fixture
def nodes(binary: Path, tmp_path: Path) -> Iterator[Callable[[int], Nodes]]:
    with contextlib.ExitStack() as cleanup:
        yield lambda size: Nodes(binary, tmp_path, size, cleanup)


@slow
def test_a_key_that_can_only_send_reads_only_its_own_results(nodes: Callable[[int], Nodes]) -> None:
    server = nodes(1)
    sender = spoolraft.Client(server.urls, server.sender, spool="default")
    alone = sender.send("q", "a")
    batched, cancelled = sender.send_batch("q", [Message("b"), Message("c")])
    assert sender.cancel(cancelled.result_token).state == "cancelled"
    with working(server, lambda job: job.text.upper()):
        assert [status.text for status in sender.wait_all([alone, batched.result_token])] == ["A", "B"]
        assert sender.send_and_wait("q", "d").text == "D"
    with pytest.raises(spoolraft.Refused) as refused:
        sender.wait(alone.id)
    assert refused.value.status == 403


@slow
def test_a_wait_survives_the_kill_of_its_leader(nodes: Callable[[int], Nodes]) -> None:
    cluster = nodes(3)
    leader = cluster.leader()
    asked = threading.Event()
    urls = cluster.urls[leader:] + cluster.urls[:leader]
    pool = Observed(lambda _: asked.set())
    waiter = spoolraft.Client(urls, cluster.admin, spool="default", in_order=True, retry_for=0, pool=pool)
    sent = cluster.client.send("q", "job")
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(waiter.wait, sent, timeout=PATIENCE)
        assert asked.wait(PATIENCE)
        job = cluster.client.receive("q")
        cluster.kill(leader)
        cluster.client.ack(job, result="done")
        assert waiting.result().text == "done"


@slow
def test_an_outage_during_the_ack_loses_no_result(nodes: Callable[[int], Nodes]) -> None:
    cluster = nodes(3)
    returning = threading.Event()

    def handler(job: Delivery) -> str:
        cluster.kill(0, 1)
        job.report("nearly")
        returning.set()
        return "done"

    sent = cluster.client.send("q", "job")
    with working(cluster, handler), ThreadPoolExecutor() as threads:
        waiting = threads.submit(cluster.client.wait, sent, timeout=PATIENCE)
        assert returning.wait(PATIENCE)
        with pytest.raises(WaitTimeout):
            cluster.client.wait(sent, timeout=13)  # longer than one request may take
        cluster.start(0, 1)
        status = waiting.result()
    assert (status.text, status.attempts) == ("done", 1)
