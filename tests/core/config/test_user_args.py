from typing import Annotated, Any, Literal

import pytest
from testkit.drivers.user_plugins import config_with

from berth.core.config.encode import encode_config
from berth.core.config.field_errors import ConfigError
from berth.core.extending.plugin_class import describe
from berth.v1 import Args, Duration, Meta, Plugin


class Span(Args, frozen=True):
    low: float
    high: float = 1

    def __post_init__(self) -> None:
        if self.low > self.high:
            raise ValueError("low must not be above high")


class PreferArgs(Args, frozen=True):
    node_label: Annotated[str, Meta(min_length=1, pattern="^[a-z]*$", description="a key")]
    bonus: Annotated[int, Meta(ge=0, le=100)] = 50
    mode: Literal["Most", "Least"] = "Most"
    spans: tuple[Span, ...] = (Span(0),)
    sizes: dict[str, int | str] | None = None
    period: Duration | None = None


class Prefer(Plugin):
    args: PreferArgs

    def pre_filter(self, _pod: object) -> None: ...


def test_arguments_are_decoded_and_written_so_that_they_read_back() -> None:
    given = {"kind": "X", "nodeLabel": "a", "spans": [], "sizes": {"a": 1, "b": "2"}, "period": "1m"}
    config = config_with(describe(Prefer), given)
    wanted = PreferArgs("a", 50, "Most", (), {"a": 1, "b": "2"}, Duration.of_seconds(60))
    assert config.profiles[0].args_by_plugin()["Prefer"] == wanted
    written = {each["name"]: each["args"] for each in encode_config(config)["profiles"][0]["pluginConfig"]}
    assert config_with(describe(Prefer), written["Prefer"]) == config


@pytest.mark.parametrize(
    ("given", "faults"),
    [
        (None, ["profiles[0].pluginConfig[Prefer].args.nodeLabel: Required value"]),
        ({"bonus": 120}, ["nodeLabel: Required value", "bonus: Invalid value: 120: must be at most 100"]),
        ({"nodeLabel": ""}, ['nodeLabel: Invalid value: "": must have a length of at least 1']),
        ({"nodeLabel": "A"}, ['nodeLabel: Invalid value: "A": must match ^[a-z]*$']),
        ({"nodeLabel": "a", "mode": []}, ['mode: Unsupported value: []: supported values: "Least", "Most"']),
        ({"nodeLabel": "a", "bonu": 1}, ['strict decoding error: unknown field "bonu"; did you mean "bonus"?']),
        (
            {"nodeLabel": "a", "spans": [{"low": 2}, {"low": True}]},
            ["spans[0]: low must not be above high", "spans[1].low: Invalid value: true: must be a number"],
        ),
    ],
)
def test_each_fault_has_path_rule_and_value(given: Any, faults: list[str]) -> None:
    with pytest.raises(ConfigError) as error:
        config_with(describe(Prefer), given)
    assert str(error.value).replace("profiles[0].pluginConfig[0].args.", "").splitlines() == faults
