"""CEL selectors of devices. An expression is compiled once, and evaluated once for all equal devices.

Source: k8s dynamic-resource-allocation/cel/compile.go.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from functools import cache, lru_cache, partial
from importlib import import_module
from typing import Any, Final

import msgspec

from berth.api.dra import Device
from berth.core.plugins.dynamic_resources.cel_domains import with_default_domains

_BUDGET_MS: Final = 20  # for one selector and one device; the evaluator cannot be interrupted, so all pods wait
_MAX_RESULTS: Final = 64  # cached per device; bounds the memory if every claim has selectors of its own
_SHORT: Final = 300  # characters; a program takes up to half a kilobyte of memory for each
_MISSING_KEY: Final = re.compile(r'Key not found in map : "(.*)"', re.DOTALL)
_STATUS_CODE: Final = re.compile(r"[A-Z_]+: ")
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


class _Program(msgspec.Struct, frozen=True):
    compiled: Any
    maps: Mapping[str, Callable[[Any], Any]]  # the maps of a device that it may read, and how to convert their values
    by_driver: dict[tuple[str, bool], bool]  # its results, if it reads no map
    estimate_ns: Callable[[tuple[int, int, int]], float]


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

    __slots__ = ("__weakref__", "_device", "_driver", "_maps", "_reads_lists", "_results")

    def __init__(self, driver: str, device: Device, *, reads_lists: bool = True) -> None:
        self._driver = driver
        self._device = device
        self._reads_lists = reads_lists
        self._maps: dict[str, dict[str, Any]] = {}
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
            result = _evaluate(program, {"driver": key[0], "allowMultipleAllocations": key[1]}, maps)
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
            self._maps[field] = domains
        return self._maps[field]


def _evaluate(program: _Program, scalars: dict[str, Any], maps: dict[str, dict[str, Any]]) -> bool:
    """Run a compiled selector for one device."""
    _check_budget(program.estimate_ns(_widths(maps)))
    try:
        result = program.compiled.eval(data={"device": scalars | maps})
    except RuntimeError as error:  # the expression exceeded its budget
        raise ExpressionError(_upstream_text(str(error))) from error
    kind = result.type().name()
    if kind == "BOOL":
        return bool(result.value())
    if kind != "ERROR":
        raise ExpressionError(f"CEL result of type {kind.lower()} could not be converted to bool")
    raise ExpressionError(_upstream_text(result.value()))


def _widths(maps: dict[str, dict[str, Any]]) -> tuple[int, int, int]:
    """Return the sizes of a device for `estimate_ns`, rounded up to powers of two so that few estimates are needed."""
    domains = 1
    names = 1
    values = 1
    for by_domain in maps.values():
        domains = max(domains, len(by_domain))
        for by_name in by_domain.values():
            names = max(names, len(by_name))
            values = max([values, *[len(each) for each in by_name.values() if type(each) is list]])
    return 1 << (domains - 1).bit_length(), 1 << (names - 1).bit_length(), 1 << (values - 1).bit_length()


def _check_budget(time_ns: float) -> None:
    if time_ns > _BUDGET_MS * 1e6:
        rule = f"an estimated {time_ns / 1e6:.3g} ms for one device, want at most {_BUDGET_MS} ms"
        raise ExpressionError(f"cost limit exceeded: {rule}; use fewer loops, or simpler and literal patterns")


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


def _compile(expression: str) -> Iterator[_Program | None]:
    """Compile an expression, and yield None between the steps.

    Raises `ExpressionError`, or the library's `RuntimeError`.
    """
    from berth.core.plugins.dynamic_resources import cel_cost, cel_library  # noqa: PLC0415 - large, and rarely needed

    yield None
    parsed = cel_library.parse(expression)
    yield None
    try:
        estimate_ns = cache(partial(cel_cost.estimate_ns, cel_cost.read_tree(parsed)))
    except cel_cost.TooManyTermsError:
        raise ExpressionError(f"want at most {cel_cost.MAX_TERMS} terms, got more", is_runtime=False) from None
    del parsed
    yield None
    _check_budget(estimate_ns((1, 1, 1)))  # now, because types can grow like values
    yield None
    kind = cel_library.result_type(expression)
    if kind not in {"bool", "dyn"}:
        raise ExpressionError(f"must evaluate to bool or the unknown type, not {kind}", is_runtime=False)
    yield None
    # Leaving out a map saves time per device. For a long expression, the test would cost more than that.
    maps = cel_library.maps_read_by(expression) if len(expression) <= _SHORT else cel_library.MAPS
    checked = cel_library.check_for_device(expression)
    yield None
    rewritten = yield from with_default_domains(checked)
    yield None
    yield _Program(cel_library.program_of(rewritten), maps, {}, estimate_ns)
