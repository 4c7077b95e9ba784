import re
import subprocess
import sys
from typing import Any

import pytest
from testkit.drivers.user_plugins import a_world_with

from berth.core.config.field_errors import ConfigError
from berth.core.extending.plugin_class import describe
from berth.testing import check_plugin
from berth.v1 import Args, Duration, Event, Plugin


def nothing(*_arguments: object) -> None: ...


async def later(*_arguments: object) -> None: ...


@pytest.mark.parametrize(
    ("members", "text"),
    [
        ({"filer": nothing}, 'such as filter or score; Berth does not use "filer"; did you mean "filter"?'),
        ({"filter": lambda _self, _pod: None}, "filter must take (self, pod, node)"),
        ({"filter": later}, "filter cannot be async"),
        ({"score": nothing, "score_nodes": nothing}, "it has score and score_nodes"),
        ({"filter": nothing, "add_pod": nothing}, "add_pod needs remove_pod"),
        ({"filter": nothing, "looks_at": "nodes"}, "looks_at is 'nodes'"),
        ({"filter": nothing, "__annotations__": {"args": dict}}, "want a subclass of berth.v1.Args"),
        ({"filter": nothing, "__init__": lambda _: sys.exit(2)}, 'initializing plugin "Odd": SystemExit: 2'),
        ({"filter": nothing, "events_to_register": lambda _: [Event("Nod")]}, "Event got the resource 'Nod'"),
        ({"filter": nothing, "events_to_register": lambda _: [Event("Node", "Ad")]}, "Event got the action 'Ad'"),
    ],
)
def test_an_invalid_class_is_refused_at_the_start(members: dict[str, Any], text: str) -> None:
    with pytest.raises((ValueError, ConfigError), match=re.escape(text)):
        a_world_with(type("Odd", (Plugin,), members))


def test_a_misspelt_point_beside_a_right_one_gives_a_warning() -> None:
    cls = type("Odd", (Plugin,), {"score": nothing, "prefilter": nothing, "scores": {}, "reserved": {}})
    assert describe(cls).warnings == ['plugin Odd: Berth does not use "prefilter"; did you mean "pre_filter"?']


@pytest.mark.slow
def test_a_scheduler_without_users_plugins_does_not_import_them() -> None:
    code = "import sys, berth.cli.commands.run; assert 'berth.core.extending' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], check=True)


@pytest.mark.parametrize(
    ("default", "text"),
    [
        (Duration(600), "means 600 nanoseconds"),
        (Duration("10m"), "is the bare value '10m'"),
        (600, "is the bare value 600"),
        *((fine, "") for fine in (Duration.parse("10m"), Duration(0), None)),
    ],
)
def test_a_bare_default_of_a_duration_gives_a_warning_and_fails_no_check(default, text):
    class Inner(Args, frozen=True):
        margin: Duration | None = default

    class Outer(Args, frozen=True):
        inner: Inner = Inner()

    cls = type("Odd", (Plugin,), {"filter": nothing, "__annotations__": {"args": Outer}})
    assert [f"args.inner.margin {text}" in line for line in describe(cls).warnings] == [True] * bool(text)
    check_plugin(cls, rounds=1)


def test_annotations_may_name_types_that_only_a_type_checker_imports():
    class Limit(Args, frozen=True):
        most: int = 1

    class Typed(Plugin):
        args: Limit
        client: Unimported  # noqa: F821 - the name must be undefined

        def filter(self, _pod: Unimported, _node: Unimported) -> None: ...  # noqa: F821 - the same

    check_plugin(Typed, rounds=1)
