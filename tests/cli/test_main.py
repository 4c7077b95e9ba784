"""The choice of the command."""

import gc
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from types import ModuleType

import pytest

from berth.cli import main as main_module
from berth.cli.main import COMMANDS, main
from berth.tools.remedies.disruption_prices import PRICE_LIST

# a command line; the command that runs, and the words that it gets
LINES: dict[str, tuple[list[str], str, list[str]]] = {
    "flags alone are the scheduler's": (
        ["--leader-elect=false", "-v", "2"],
        "run",
        ["--leader-elect=false", "-v", "2"],
    ),
    "the scheduler may be named": (["run", "--config=a"], "run", ["--config=a"]),
    "the sandbox": (["sandbox", "--nodes", "3"], "sandbox", ["--nodes", "3"]),
    "the demo": (["demo"], "demo", []),
    "a command is looked for in the first word only": (["--config", "demo"], "run", ["--config", "demo"]),
}


@pytest.fixture
def signals_as_before() -> Iterator[None]:
    """Restore the signal handlers after the test."""
    before = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT)}
    yield
    for number, handler in before.items():
        signal.signal(number, handler)


@pytest.fixture
def ran(monkeypatch: pytest.MonkeyPatch) -> list[tuple[str, list[str]]]:
    """The commands that were run, with their words."""
    commands: list[tuple[str, list[str]]] = []

    def fake_import(path: str) -> ModuleType:
        package, _, name = path.rpartition(".")
        assert package == "berth.cli.commands"

        def command(words: Sequence[str]) -> int:
            commands.append((name, list(words)))
            return 7

        module = ModuleType(path)
        setattr(module, name, command)
        return module

    monkeypatch.setattr(main_module, "import_module", fake_import)
    return commands


@pytest.mark.parametrize(("line", "command", "words"), LINES.values(), ids=LINES)
def test_the_first_word_is_the_command(
    ran: list[tuple[str, list[str]]], line: list[str], command: str, words: list[str]
) -> None:
    assert main(line) == 7
    assert ran == [(command, words)]


@pytest.mark.usefixtures("signals_as_before")
def test_arguments_default_to_sys_argv(ran: list[tuple[str, list[str]]], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", ["berth", "demo", "--keep"])
    assert main() == 7
    assert ran == [("demo", ["--keep"])]


@pytest.mark.parametrize("word", ["schedule", ""])
def test_an_unknown_command_is_refused(
    word: str, ran: list[tuple[str, list[str]]], capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([word]) == 1
    assert ran == []
    assert capsys.readouterr() == (
        "",
        f"Error: unknown command {word!r}; there are: {', '.join(COMMANDS)}, version\n",
    )


@pytest.mark.parametrize("name", COMMANDS)
def test_the_help_of_each_command_begins_with_one_line_of_usage_and_an_example(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    try:
        code = main([name, "--help"])
    except SystemExit as ended:
        code = int(ended.code or 0)
    assert code == 0
    usage, example, *rest = capsys.readouterr().out.splitlines()
    assert (usage.startswith("usage: berth"), len(usage) <= 80, example.startswith("example: berth")) == (True,) * 3
    titles = [line for line in rest if line.endswith(":") and not line.startswith(" ")]
    assert "the cluster, as for kubectl:" not in titles[:-1]


@pytest.mark.parametrize("word", ["help", "--help", "-h"])
def test_help_starts_with_the_commands(
    word: str, ran: list[tuple[str, list[str]]], capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([word]) == 0
    assert ran == []
    lines = capsys.readouterr().out.splitlines()
    assert lines[0].startswith("Berth is a Kubernetes scheduler")
    assert max(map(len, lines)) <= 80
    assert [line.split()[0] for line in lines if line.startswith(" ")] == [*COMMANDS, "version"]
    assert lines[lines.index("Try it without a cluster:") + 1].split()[0] == "demo"


ENDED_WHILE_IMPORTING = """
import os, signal, sys, time
from berth.cli import main
main.import_module = lambda _: (os.kill(os.getpid(), int(sys.argv.pop())), time.sleep(60))
main.main()
"""


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("command", ["run", "demo", "sandbox"])
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_signals_end_the_process_from_its_first_instant(command: str, number: signal.Signals) -> None:
    process = [sys.executable, "-c", ENDED_WHILE_IMPORTING, command, str(int(number))]
    done = subprocess.run(process, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stdout, done.stderr) == (128 + number, "", "")


def test_importing_a_command_leaves_the_collector_on(ran: list[tuple[str, list[str]]]) -> None:
    main(["run"])
    assert ran
    assert gc.isenabled()


@pytest.mark.slow
def test_the_package_runs_as_the_command_does() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "berth", "--version"], capture_output=True, text=True, timeout=60, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith("Kubernetes v1.37.")


@pytest.mark.slow
def test_a_name_that_the_locale_lacks_is_printed_with_escapes(tmp_path):
    config = tmp_path / "config.yaml"
    head = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
    config.write_text(f"{head}profiles: [{{schedulerName: grün}}]\n", encoding="utf-8")
    command = [sys.executable, "-m", "berth", "config", "show", str(config)]
    done = subprocess.run(command, capture_output=True, env={"PYTHONIOENCODING": "ascii"}, check=True)
    assert b"gr\\xfcn" in done.stdout


@pytest.mark.parametrize(("host", "code"), [("in-a-pod.invalid", 7), ("", 1)])
def test_without_words_the_scheduler_runs_only_in_a_pod(ran, monkeypatch, capsys, host, code):
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", host)
    assert main([]) == code
    assert ("Usage:" in capsys.readouterr().err) == (not ran)


@pytest.mark.parametrize(
    ("line", "meant", "code"),
    [
        ("simulat", "simulate", 1),
        ("--confg a", "--config", 1),
        ("doctor --rbacc", "--rbac", 1),
        ("simulate example --drian n1", "--drain", 2),
        ("size example --zoens=1", "--zones", 2),
        ("size example -o jsno", "json", 2),
        ("explain --hepl", "--help", 2),
        ("config chek a", "check", 2),
        ("config check a --plugni-dir b", "--plugin-dir", 2),
        *((f"{name} --hepl", "--help", 2) for name in ("queues", "ui", "demo", "sandbox", "example", "release-holds")),
    ],
)
def test_a_mistyped_word_gets_a_suggestion(capsys, line, meant, code):
    with pytest.raises(SystemExit) as ended:
        sys.exit(main(line.split()))
    assert ended.value.code == code
    assert f"; did you mean {meant}?" in capsys.readouterr().err


def test_each_price_has_a_line_in_the_help(capsys):
    with pytest.raises(SystemExit):
        main(["explain", "--help"])
    lines = capsys.readouterr().out.partition("default prices:\n")[2].partition("\n\n")[0].splitlines()
    assert [line.partition("=")[0].strip() for line in lines] == list(PRICE_LIST)


@pytest.mark.parametrize("words", [["why", "--help"], ["help", "why"]])
def test_why_is_another_name_of_explain(capsys, words):
    with pytest.raises(SystemExit):
        main(words)
    assert capsys.readouterr().out.startswith("usage: berth explain")
