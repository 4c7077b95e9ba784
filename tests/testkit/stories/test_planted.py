import ast
from pathlib import Path

import pytest
from testkit.stories.planted import FAULTS

import berth

PACKAGE = Path(berth.__file__).parent


@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.name)
def test_a_fault_still_changes_the_code(fault):
    before = (PACKAGE / "core" / fault.file).read_text(encoding="utf-8")
    assert ast.dump(ast.parse(fault.planted_in(PACKAGE))) != ast.dump(ast.parse(before))
