"""The guide to observing workers, with the real SDKs and their instrumentation. "make test-traces" runs it."""

import contextlib
import os
import runpy
import shutil
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import urllib3
from collector import Collector
from conftest import ROOT, Scripted, Spool, dev_cluster, recipe, until
from prometheus_client import REGISTRY

import spoolraft

GUIDE = "observing-workers.md"
EXAMPLES = "traced.py traced.mjs tracing.go metrics.py reports.py reports.mjs probes.py probes.mjs"
INSTRUMENTED = str(Path(sys.executable).with_name("opentelemetry-instrument")), sys.executable


@pytest.fixture(scope="module")
def collector() -> Iterator[Collector]:
    with Collector() as server, pytest.MonkeyPatch.context() as patch:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for name, value in {
            "EXPORTER_OTLP_ENDPOINT": f"http://127.0.0.1:{server.server_port}",
            "EXPORTER_OTLP_PROTOCOL": "http/protobuf",
            "BSP_SCHEDULE_DELAY": "100",
            "METRICS_EXPORTER": "none",
            "LOGS_EXPORTER": "none",
            "EXPERIMENTAL_RESOURCE_DETECTORS": "otel",
        }.items():
            patch.setenv(f"OTEL_{name}", value)
        yield server
        server.shutdown()


@pytest.fixture(scope="module")
def cluster(binary: Path, collector: Collector, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[str]]:
    with dev_cluster(binary, tmp_path_factory.mktemp("traced"), 3) as nodes:
        yield nodes


@pytest.fixture
def project(tmp_path: Path) -> Path:
    shutil.copytree(Path(__file__).with_name("traces_project"), tmp_path, dirs_exist_ok=True)
    for name in EXAMPLES.split():
        (tmp_path / name).write_text(recipe(GUIDE, name))
    modules = tmp_path / "node_modules"
    shutil.copytree(ROOT / "clients/typescript", modules / "spoolraft", ignore=shutil.ignore_patterns("node_modules"))
    (modules / "@opentelemetry").symlink_to(ROOT / "out/traces/node_modules/@opentelemetry")
    return tmp_path


def status(port: int, path: str, method: str = "GET") -> int:
    return urllib3.request(method, f"http://127.0.0.1:{port}{path}", timeout=120).status


def await_exports(spool: Spool, collector: Collector) -> None:
    """A node exports its spans in order, so a last one shows that the others have arrived."""
    for node in spool.nodes:
        spool.connect([node]).list_topics()
    until(lambda: len(collector.named("GET /v1/spools/:spool/topics")) >= len(spool.nodes))


def test_one_trace_from_a_view_to_a_retry(
    spool: Spool,
    collector: Collector,
    project: Path,
    scripted: Callable[..., Scripted],
    capfd: pytest.CaptureFixture[str],
) -> None:
    @contextlib.contextmanager
    def running(service: str, *command: str, **variables: str) -> Iterator[subprocess.Popen[str]]:
        env = os.environ | spool.variables | variables | {"OTEL_SERVICE_NAME": service}
        env |= {"PYTHONPATH": f"{project}:{ROOT}/clients/python/src", "DJANGO_SETTINGS_MODULE": "settings"}
        with subprocess.Popen(command, cwd=project, env=env, text=True, stdout=subprocess.PIPE) as process:
            try:
                yield process
            finally:
                process.terminate()

    spool.client.create_queue("mails", maxRetries=1)
    spool.client.create_topic("paid")
    spool.client.subscribe("paid", "mails")
    outage = scripted((503, {"Retry-After": "1"}, b'{"message":"There is no leader."}'))
    with running("mailer", "node", "--require", "./sdk.cjs", "mailer.mjs") as mailer:
        with running("web", *INSTRUMENTED, "web.py", SPOOLER_API=outage.url) as web:
            assert status(int(web.stdout.readline()), "/orders", "POST") == 200
            web.wait()
        probes = int(mailer.stdout.readline())
        until(lambda: status(probes, "/healthz") == status(probes, "/readyz") == 200)
        with running("tasks", *INSTRUMENTED, "-m", "django", "spoolraft_work", "--probes", "127.0.0.1:0"):
            until(lambda: len(collector.named("process mails")) == 2)
    await_exports(spool, collector)

    [root] = collector.named("POST orders")
    assert list(collector.tree(root)) == recipe(GUIDE, "tree.txt").splitlines()
    assert {span.get("error.type") for span in collector.named("process mails")} == {"RangeError", None}
    assert "attempt 1 failed in mails" in capfd.readouterr().err
    for span in collector.spans:  # each worker's last poll was empty, and spoolraft_work has listed dead letters
        assert span.get("spoolraft.outcome") != "empty" or span["messaging.operation.type"] == "settle"
        assert span["service.name"] == "spoolraft" or "/recv" not in str(span)
        assert "/messages" not in str(span)
        assert span["service.name"] == "spoolraft" or "/ack?" not in str(span)
    settlements = [span for span in collector.spans if span.get("messaging.operation.type") == "settle"]
    assert {span.get("spoolraft.queue") for span in settlements} >= {"default", "mails"}
    assert collector.named("send q")[0]["spanId"] in spool.receive().traceparent


def test_metrics_reports_and_probes(spool: Spool, project: Path, caplog: pytest.LogCaptureFixture) -> None:
    def handle(_: spoolraft.Delivery) -> None:
        try:
            until(lambda: status(port, "/readyz") == 200)
        finally:
            worker.stop()
        raise RuntimeError(f"alive {status(port, '/healthz')}, ready {status(port, '/readyz')}")

    metrics, reports, probes = (runpy.run_path(f"{project}/{name}.py") for name in ("metrics", "reports", "probes"))
    worker = spoolraft.Worker(spool.connect(middleware=[metrics["Metrics"](), reports["Reports"]()]), "q", handle)
    with probes["serve_probes"](worker, "127.0.0.1", 0) as server:
        port = server.server_port
        spool.client.send("q", "x")
        worker.run()
        assert status(port, "/healthz") == 503
        server.shutdown()
    assert "attempt 1 failed in q" in caplog.text
    assert "alive 200, ready 503" in caplog.text
    for name in "job_seconds_count", "job_failures_total":
        assert REGISTRY.get_sample_value(name, {"queue": "q"}) == 1


def test_the_go_example(spool: Spool, project: Path) -> None:
    files = shutil.copy(project / "testdata/main.go", project), project / "tracing.go"
    output = subprocess.check_output(["go", "run", *files, spool.name, *spool.nodes], cwd=ROOT, text=True)
    assert output == "send q process q Error true\n"
