"""Validation of flags, and the file of allowed metric labels."""

from pathlib import Path

import pytest
from testkit.builders.config import default_gates, forced_gates, row_of

from berth.cli.flags.scheduler_flags import parse_flags
from berth.core.config.field_errors import ConfigError
from berth.core.config.options import CIPHER_SUITES, read_metric_labels, validate_options
from berth.core.config.versions import DEFAULT

GATES = default_gates(DEFAULT)


INVALID: dict[str, tuple[list[str], list[str]]] = {
    "a port that does not exist": (
        ["--secure-port=65536"],
        ["--secure-port: Invalid value: 65536: must be between 0 and 65535, inclusive; 0 serves nothing"],
    ),
    "no time between flushes of the log": (
        ["--log-flush-frequency=0"],
        ['--log-flush-frequency: Invalid value: "0s": Must be greater than zero'],
    ),
    "an unknown TLS version": (
        ["--tls-min-version=1.2"],
        [
            (
                '--tls-min-version: Unsupported value: "1.2": supported values: '
                '"VersionTLS10", "VersionTLS11", "VersionTLS12", "VersionTLS13"'
            )
        ],
    ),
    "an unknown cipher suite": (
        ["--tls-cipher-suites=TLS_AES_128_GCM_SHA256,ROT13"],
        ['--tls-cipher-suites: Invalid value: "ROT13": is not the IANA name of a known suite'],
    ),
    "a certificate without its key": (
        ["--tls-cert-file=a.crt"],
        ["--tls-cert-file: must be given together with --tls-private-key-file"],
    ),
    "an unknown log format": (
        ["--logging-format=xml"],
        ['--logging-format: Unsupported value: "xml": supported values: "text", "json"'],
    ),
    "verbosity by file in JSON": (
        ["--logging-format=json", "--vmodule=a=1"],
        ["--vmodule: Forbidden: only supported for text log format"],
    ),
    "alpha logging without its gate": (
        ["--log-json-split-stream", "--log-text-split-stream=false", "--log-text-info-buffer-size=1Ki"],
        [
            "--log-json-split-stream: Forbidden: feature LoggingAlphaOptions is disabled",
            "--log-text-info-buffer-size: Forbidden: feature LoggingAlphaOptions is disabled",
        ],
    ),
    "hidden metrics of a minor long gone": (
        ["--show-hidden-metrics-for-version=1.30"],
        ['--show-hidden-metrics-for-version: Unsupported value: "1.30": supported values: "1.36"'],
    ),
    "metric labels said twice": (
        ["--allow-metric-labels=m,l=a", "--allow-metric-labels-manifest=/a"],
        ["--allow-metric-labels-manifest: Forbidden: cannot be given together with --allow-metric-labels"],
    ),
    "compatible with the future": (
        ["--min-compatibility-version=1.38"],
        ['--min-compatibility-version: Invalid value: "1.38": is above the emulated version 1.37'],
    ),
    "a namespace that cannot exist": (
        ["--placeholder-namespace=My.Room"],
        [
            (
                '--placeholder-namespace: Invalid value: "My.Room": '
                "must be at most 63 lower-case letters, digits or '-', with no '-' at either end"
            )
        ],
    ),
    "audits before their time": (
        ["--self-audit-period=-1s"],
        ['--self-audit-period: Invalid value: "-1s": must not be negative'],
    ),
    "patience that is over before it begins": (
        ["--victim-patience=-1s"],
        ['--victim-patience: Invalid value: "-1s": must not be negative'],
    ),
    "all at once": (
        ["--secure-port=-1", "--logging-format=xml"],
        [
            "--secure-port: Invalid value: -1: must be between 0 and 65535, inclusive; 0 serves nothing",
            '--logging-format: Unsupported value: "xml": supported values: "text", "json"',
        ],
    ),
    "nothing wrong": (
        [
            "--secure-port=0",
            "--tls-min-version=VersionTLS13",
            "--show-hidden-metrics-for-version=1.36",
            "--min-compatibility-version=1.9",
            f"--tls-cipher-suites={','.join(CIPHER_SUITES)}",
        ],
        [],
    ),
}


@pytest.mark.parametrize(("arguments", "lines"), INVALID.values(), ids=INVALID.keys())
def test_flags_that_are_invalid_are_reported(arguments: list[str], lines: list[str]) -> None:
    assert [str(fault) for fault in validate_options(parse_flags(arguments), DEFAULT, GATES)] == lines


def test_alpha_logging_is_there_with_its_gate() -> None:
    gates = forced_gates(DEFAULT, {"LoggingAlphaOptions": True})
    assert validate_options(parse_flags(["--log-json-split-stream"]), DEFAULT, gates) == []


def test_hidden_metrics_follow_the_version() -> None:
    options = parse_flags(["--show-hidden-metrics-for-version=1.35"])
    assert validate_options(options, row_of("1.36"), default_gates(row_of("1.36"))) == []


def read(folder: Path, text: str) -> dict[tuple[str, str], frozenset[str]]:
    path = folder / "labels.yaml"
    path.write_text(text, encoding="utf-8")
    return read_metric_labels(str(path))


def test_each_entry_names_a_metric_a_label_and_its_values(tmp_path: Path) -> None:
    text = "scheduler_goroutines,operation: binding, Filter\nrest_client_requests_total,code: '200'\n"
    assert read(tmp_path, text) == {
        ("scheduler_goroutines", "operation"): {"binding", "Filter"},
        ("rest_client_requests_total", "code"): {"200"},
    }


def test_an_empty_file_allows_everything(tmp_path: Path) -> None:
    assert read(tmp_path, "") == {}


REFUSALS = {
    "no mapping": ("- a", 'Invalid value: ["a"]: '),
    "no label": ("scheduler_goroutines: binding", "[scheduler_goroutines]: Invalid value: "),
    "no text": (
        "m,l: [binding]",
        '[m,l]: Invalid value: ["binding"]: must be formatted as metric,label: value1,value2',
    ),
    "no YAML": ("{", "labels.yaml: yaml: "),
    "the same twice": ("m,l: a\nm,l: b", "m,l"),
}


@pytest.mark.parametrize(("text", "expected"), REFUSALS.values(), ids=REFUSALS)
def test_anything_else_is_refused_with_its_place(tmp_path: Path, text: str, expected: str) -> None:
    with pytest.raises(ConfigError) as raised:
        read(tmp_path, text)
    (line,) = str(raised.value).splitlines()
    assert line.startswith("--allow-metric-labels-manifest")
    assert expected in line


def test_a_file_that_is_not_there_is_named(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"^--allow-metric-labels-manifest: cannot read .*labels\.yaml"):
        read_metric_labels(str(tmp_path / "labels.yaml"))
