"""A type checker knows the methods of `Plugin`."""

import ast
import inspect
import re

import pytest
from mypy import api

from berth.core.extending.plugin_class import METHODS
from berth.v1 import Plugin

CODE = """
import numpy as np
from berth.v1 import Answer, Node, Plugin, Pod, ScoreArray, Scores

class Right(Plugin):
    looks_at = "node"
    def filter(self, one: Pod, _node: Node) -> str | None: return None
    def score(self, pod: Pod, node: Node) -> int: return 1
    def normalize_score(self, pod: Pod, scores: ScoreArray) -> Scores:
        return np.interp(scores, [scores.min(), scores.max()], [100, 0])
    async def pre_bind(self, pod: Pod, node_name: str) -> Answer: return None
    def bind(self, pod: Pod, node_name: str) -> None: return None
    async def run(self) -> None: return None

class Wrong(Plugin):
    looks_at = "nodes"  # wrong
    def filter(self, pod: Pod, node: Node) -> bool: return True  # wrong
    def score(self, pod: Pod) -> str: return ""  # wrong
    def reserve(self, pod: Pod, node: Node) -> None: return None  # wrong
"""


def test_each_method_is_declared_but_none_is_inherited():
    (declared,) = [each for each in ast.parse(inspect.getsource(Plugin)).body[0].body if isinstance(each, ast.If)]
    found = {method.name: [each.arg for each in method.args.posonlyargs[1:]] for method in declared.body}
    assert found == {name: parameters for name, (_, *parameters) in METHODS.items()}
    assert not METHODS.keys() & dir(Plugin)


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_mypy_finds_exactly_the_wrong_methods(tmp_path):
    (file := tmp_path / "mine.py").write_text(CODE)
    report, _, _ = api.run(["--strict", "--follow-imports=silent", f"--cache-dir={tmp_path}", str(file)])
    wrong = {str(number) for number, line in enumerate(CODE.splitlines(), 1) if line.endswith("# wrong")}
    assert set(re.findall(r"mine\.py:(\d+): error", report)) == wrong, report
