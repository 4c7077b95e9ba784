from typing import Any

import pytest

from berth.core.config.document import Document, read_bytes
from berth.core.config.field_errors import ConfigError

SAVED = {
    "dashes at the end": b"a: [b]\n---\n",
    "empty documents around it": b"---\n# Source: chart\n---\na: [b]\n---\n# end\n...\n",
    "UTF-16 from PowerShell": "a:\r\n- b\r\n".encode("utf-16"),
    "JSON with a byte order mark and tabs": '{\r\n\t"a": ["b"]\r\n}'.encode("utf-8-sig"),
    "a comment in Latin-1": "# Größe\na: [b]".encode("latin-1"),
}


@pytest.mark.parametrize("data", SAVED.values(), ids=SAVED)
def test_a_file_is_read_as_people_save_it(data):
    document = Document(data)
    assert (document.value, document.faults, document.ignored_line) == ({"a": ["b"]}, [], 0)


@pytest.mark.parametrize("rest", [b"b: 2\n", b"b: c: d\n"])
def test_further_documents_are_ignored_and_their_line_is_known(rest):
    document = Document(b"a: 1\n---\n" + rest)
    assert (document.value, document.ignored_line) == ({"a": 1}, 3)


def test_a_value_in_another_encoding_is_a_fault():
    (fault,) = Document("a: [Größe]".encode("latin-1")).faults
    assert str(fault) == "a[0]: the text has bytes that are not UTF-8: save the file as UTF-8"


@pytest.mark.parametrize("text", ["#\na:\xa01\nb:\xa02\n", "a:\n\xa0\xa0b: 1\n"])
def test_a_no_break_space_that_changes_the_structure_is_named(text):
    with pytest.raises(ConfigError, match="line 2: replace the no-break space"):
        Document(text.encode())


def test_a_file_may_have_one_mebibyte(tmp_path):
    (tmp_path / "full").write_bytes(b"#" * 2**20)
    (tmp_path / "more").write_bytes(b"#" * (2**20 + 1))
    assert len(read_bytes(tmp_path / "full")) == 2**20
    with pytest.raises(OSError, match="larger than the limit of 1 MiB"):
        read_bytes(tmp_path / "more")


REPEATED = {
    "at the top": ("a: 1\na: 2\n", {"a": 2}, ['line 2: key "a" already set in map']),
    "anywhere, and as often as there are": (
        "a: [{b: 1, b: 2}]\nc:\n  d: 1\n  e: 2\n  d: 3\n",
        {"a": [{"b": 2}], "c": {"d": 3, "e": 2}},
        ['line 1: key "b" already set in map at a[0]', 'line 5: key "d" already set in map at c'],
    ),
    "in JSON, indented with tabs": (
        '{\n\t"a": {\n\t\t"b": 1,\n\t\t"b": 2\n\t}\n}',
        {"a": {"b": 2}},
        ['line 4: key "b" already set in map at a'],
    ),
}


@pytest.mark.parametrize(("text", "value", "told"), REPEATED.values(), ids=REPEATED)
def test_a_repeated_key_is_reported_and_the_rest_is_read(text: str, value: Any, told: list[str]) -> None:
    document = Document(text.encode())
    assert document.value == value
    assert [str(fault) for fault in document.faults] == [f"strict decoding error: {line}" for line in told]


def test_a_text_that_is_no_document_is_refused():
    with pytest.raises(ConfigError, match=r"^yaml: line 2: mapping values are not allowed"):
        Document(b"a: 1\nb: c: d\n")


def test_every_value_has_the_line_of_its_key() -> None:
    text = "# first\nprofiles:\n- schedulerName: a\n  plugins:\n    score: {}\n-\n  schedulerName: b\n"
    assert Document(text.encode()).lines == {
        "profiles": 2,
        "profiles[0]": 3,
        "profiles[0].schedulerName": 3,
        "profiles[0].plugins": 4,
        "profiles[0].plugins.score": 5,
        "profiles[1]": 7,
        "profiles[1].schedulerName": 7,
    }
