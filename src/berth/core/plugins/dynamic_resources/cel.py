"""CEL selectors of devices. An expression is compiled once, and evaluated once for all equal devices.

Results differ from those of Kubernetes in these cases:

- A selector cannot name a type of Kubernetes, as in ``type(x) == net.IP``.
- A map from ``transformMap`` or ``transformMapEntry`` cannot hold durations or timestamps, and its unsigned integers
  become signed.
- ``format`` prints lists and fractions in another way. `cel_formats` and `cel_quantities` have further differences.

Source: k8s dynamic-resource-allocation/cel/compile.go.
"""

import math
import re
from collections.abc import Callable, Iterator, Mapping
from functools import cache, lru_cache, partial
from importlib import import_module
from typing import Any, Final

import msgspec

from berth.api.dra import Device

_MAX_RESULTS: Final = 64  # cached per device; bounds the memory if every claim has selectors of its own
_SHORT: Final = 300  # characters; a program takes up to half a kilobyte of memory for each
_NO_NAMES: Final = frozenset[str]()
_MISSING_KEY: Final = re.compile(r'Key not found in map : "(.*)"', re.DOTALL)
_STATUS_CODE: Final = re.compile(r"[A-Z_]+: ")
_UNSUPPORTED: Final = re.compile(
    r"CEL compile error: (?!must evaluate|[^\n]*Syntax error)"
    r"|CEL runtime error: (?:cost limit exceeded|Iteration budget exceeded|want at most|Non-CEL value)"
)
_NO_SUCH_KEY: Final = "no such key: "
_HINT: Final = (
    ". consider using CEL optional chaining (.? followed by orValue()) or guarding the check with has()"
    " for optional fields"
)


class ExpressionError(Exception):
    """An expression does not compile, or fails for a device."""

    def __init__(self, detail: str, *, is_runtime: bool = True) -> None:
        super().__init__(detail)
        self.is_runtime = is_runtime

    def text(self, *, with_hint: bool) -> str:
        hint = _HINT if with_hint and str(self).startswith(_NO_SUCH_KEY) else ""
        return f"CEL {'runtime' if self.is_runtime else 'compile'} error: {self}{hint}"


def is_unsupported(message: str) -> bool:
    """Return whether a *message* quotes an `ExpressionError` that may be due to a limit of Berth.

    The API server accepts only selectors that compile and are affordable, so it is for each selector of a cluster.
    """
    return _UNSUPPORTED.search(message) is not None


class _Program(msgspec.Struct, frozen=True):
    compiled: Any
    guarded: Callable[[], Any]  # compiles it with the guards that `cel_rewrite` has left out
    lacks_guard_for: Callable[[frozenset[str]], bool]
    maps: Mapping[str, Callable[[Any], Any]]  # the maps of a device that it may read, and how to convert their values
    by_driver: dict[tuple[str, bool], bool]  # its results, if it reads no map
    check_cost: Callable[[tuple[int, int, int]], None]


class _Compilation:
    """The compilation of one expression. It is done in steps, because a long expression takes up to 100 ms."""

    def __init__(self, expression: str) -> None:
        self._steps = _compile(expression)
        self._result: _Program | ExpressionError | None = None

    def step(self) -> bool:
        """Do the next step of the compilation. Return False if no step was left."""
        if self._result is not None:
            return False
        try:
            self._result = next(self._steps)
        except ExpressionError as error:
            self._result = error
        except RuntimeError as error:
            detail = _STATUS_CODE.sub("", str(error), count=1).removesuffix(" [INVALID_ARGUMENT]")
            self._result = ExpressionError(f"compilation failed: {detail}", is_runtime=False)
        return True

    def program(self) -> _Program:
        while self._result is None:
            self.step()
        if isinstance(self._result, ExpressionError):
            raise self._result.with_traceback(None)
        return self._result


_short_compilation: Final = lru_cache(maxsize=1024)(_Compilation)
_long_compilation: Final = lru_cache(maxsize=32)(_Compilation)


class CelDevice:
    """A device as selectors see it. Devices with equal driver, attributes and capacities share one.

    Without *reads_lists*, every selector fails for a device that has a list as an attribute.
    """

    __slots__ = ("__weakref__", "_device", "_driver", "_maps", "_reads_lists", "_results", "_versions", "_widths")

    def __init__(self, driver: str, device: Device, *, reads_lists: bool = True) -> None:
        self._driver = driver
        self._device = device
        self._reads_lists = reads_lists
        self._maps: dict[str, dict[str, Any]] = {}
        self._widths: dict[tuple[str, ...], tuple[int, int, int]] = {}
        self._versions = _NO_NAMES  # of the attributes that are versions; set with the map of attributes
        self._results: dict[str, bool | ExpressionError] = {}

    def compile_step(self, expression: str) -> bool:
        """Do a part of a long compilation that `matches` would need. Returns False if nothing was left to do."""
        return len(expression) > _SHORT and expression not in self._results and _long_compilation(expression).step()

    def matches(self, expression: str) -> bool:
        """Return whether the expression is true for this device. Raises `ExpressionError`."""
        result = self._results.get(expression)
        if result is None:
            if len(self._results) >= _MAX_RESULTS:
                self._results.clear()
            compilation = _short_compilation if len(expression) <= _SHORT else _long_compilation
            try:
                result = self._run(compilation(expression).program())
            except ExpressionError as error:
                result = error
            self._results[expression] = result
        if isinstance(result, ExpressionError):
            raise result.with_traceback(None)  # or each raise would add its frames to the cached error
        return result

    def _run(self, program: _Program) -> bool:
        if not self._reads_lists:
            for name, attribute in self._device.attributes.items():
                if attribute.is_list:
                    raise ExpressionError(f"attribute {name}: unsupported attribute value")
        key = self._driver, bool(self._device.allow_multiple_allocations)
        result = program.by_driver.get(key)
        if result is None:
            maps = {field: self._by_domain(field, convert) for field, convert in program.maps.items()}
            fields = tuple(maps)
            if fields not in self._widths:
                self._widths[fields] = _widths(maps)
            program.check_cost(self._widths[fields])
            needs_guards = self._versions and program.lacks_guard_for(self._versions)
            result = _evaluate(
                program, {"driver": key[0], "allowMultipleAllocations": key[1], **maps}, is_guarded=bool(needs_guards)
            )
            if not maps:
                program.by_driver[key] = result
        return result

    def _by_domain(self, field: str, convert: Callable[[Any], Any]) -> dict[str, Any]:
        if field not in self._maps:
            domains: dict[str, Any] = {}
            for full_name, value in getattr(self._device, field).items():
                domain, _, name = full_name.rpartition("/")
                by_name = domains.setdefault(domain or self._driver, {})
                try:
                    if domain or name not in by_name:  # a name with the driver's domain hides the one without
                        by_name[name] = convert(value)
                except ValueError as error:
                    raise ExpressionError(f"attribute {full_name}: {error}") from error
                if field == "attributes" and (value.version_value is not None or value.version_values):
                    self._versions |= {name}
            self._maps[field] = domains
        return self._maps[field]


def _evaluate(program: _Program, device: dict[str, Any], *, is_guarded: bool) -> bool:
    """Run a compiled selector for one device."""
    try:
        result = (program.guarded() if is_guarded else program.compiled).eval(data={"device": device})
    except RuntimeError as error:  # the expression exceeded its budget
        raise ExpressionError(_upstream_text(str(error))) from error
    kind = result.type().name()
    if kind == "BOOL":
        return bool(result.value())
    if kind != "ERROR":
        raise ExpressionError(f"CEL result of type {kind.lower()} could not be converted to bool")
    raise ExpressionError(_upstream_text(result.value()))


def _widths(maps: dict[str, dict[str, Any]]) -> tuple[int, int, int]:
    """Return the sizes of a device for `cel_cost`, rounded up to powers of two so that few estimates are needed."""
    domains = 1
    names = 1
    values = 1
    for by_domain in maps.values():
        domains = max(domains, len(by_domain))
        for by_name in by_domain.values():
            names = max(names, len(by_name))
            values = max([values, *[len(each) for each in by_name.values() if type(each) is list]])
    return 1 << (domains - 1).bit_length(), 1 << (names - 1).bit_length(), 1 << (values - 1).bit_length()


def _check_cost(excess_ns: Callable[[Any], float], budget_ms: float, widths: tuple[int, int, int]) -> None:
    if time_ns := excess_ns(widths):
        time = f"an estimated {time_ns / 1e6:.3g} ms" if math.isfinite(time_ns) else "an unbounded time"
        rule = f"{time} for one device, want at most {budget_ms} ms"
        raise ExpressionError(f"cost limit exceeded: {rule}; use fewer loops, and literal ranges and simple patterns")


def _upstream_text(text: str) -> str:
    if missing := _MISSING_KEY.search(text):
        return _NO_SUCH_KEY + missing[1]
    if "No matching overloads" in text:
        return "no such overload"
    return "division by zero" if "divide by zero" in text else _STATUS_CODE.sub("", text, count=1)


@cache
def load_library() -> None:
    """Import the CEL library ahead of the first search. The import takes 12 to 40 ms."""
    import_module("berth.core.plugins.dynamic_resources.cel_cost")
    import_module("berth.core.plugins.dynamic_resources.cel_rewrite")


def _compile(expression: str) -> Iterator[_Program | None]:
    """Compile an expression, and yield None between the steps.

    Raises `ExpressionError`, or the library's `RuntimeError`.
    """
    from berth.core.plugins.dynamic_resources import cel_cost, cel_library, cel_rewrite  # noqa: PLC0415 - rarely needed

    yield None
    parsed = cel_library.parse(expression)
    yield None
    try:
        estimates = cel_cost.Estimates(parsed)
    except cel_cost.TooManyTermsError:
        raise ExpressionError(f"want at most {cel_cost.MAX_TERMS} terms, got more", is_runtime=False) from None
    yield None
    check_cost = partial(_check_cost, estimates.excess_ns, cel_cost.BUDGET_MS)
    check_cost((1, 1, 1))  # now, because types can grow like values
    yield None
    kind = cel_library.result_type(expression)
    if kind not in {"bool", "dyn"}:
        raise ExpressionError(f"must evaluate to bool or the unknown type, not {kind}", is_runtime=False)
    yield None
    rewrite = cel_rewrite.Rewrite(guards_attributes=False)
    rewritten = yield from rewrite.steps(parsed)
    yield None
    maps = {field: convert for field, convert in cel_library.MAPS.items() if field in rewrite.maps}
    guarded = cache(partial(_with_all_guards, expression))
    yield _Program(cel_library.program_of(rewritten), guarded, rewrite.lacks_guard_for, maps, {}, check_cost)


def _with_all_guards(expression: str) -> Any:
    """Compile an expression that `_compile` has accepted, for a device whose versions it may treat as other values."""
    from berth.core.plugins.dynamic_resources import cel_library, cel_rewrite  # noqa: PLC0415 - rarely needed

    steps = cel_rewrite.Rewrite(guards_attributes=True).steps(cel_library.parse(expression))
    while True:
        try:
            next(steps)
        except StopIteration as end:
            return cel_library.program_of(end.value)
