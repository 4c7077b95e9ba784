"""Decodes the bytes of a table of jobs. chardet chooses the encoding.

A table may be in UTF-8, UTF-16 or UTF-32. Any other table is read as Windows-1252, with a note.
"""

import re
from typing import Final, NamedTuple

_UNICODE: Final = (
    "ascii",
    "utf-8",
    "utf-8-sig",
    "utf-16",
    "utf-16-be",
    "utf-16-le",
    "utf-32",
    "utf-32-be",
    "utf-32-le",
)
# Excel writes Windows-1252 in Western locales. A table has too few words to tell it from any further code page:
# chardet would take "Modèle" for Windows-1250, "Müller" for Windows-1251, and "Größe" for GBK, EUC-KR or Shift JIS.
_CODE_PAGE: Final = "cp1252"
_SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?[,;\t]*(?=[\r\n])', re.IGNORECASE)
_INVISIBLE: Final = dict.fromkeys(map(ord, "\ufeff\u200b\u200e\u200f\u2060\x1a"))


class TableText(NamedTuple):
    """The text of a table, and a note that names its encoding unless that is Unicode."""

    text: str
    notes: tuple[str, ...]


def decoded(data: bytes, name: str = "") -> TableText:
    """Decode the file *name*, and drop invisible characters and Excel's line ``sep=;``.

    Binary data gives a text too, so that the caller's error can quote it.
    """
    import chardet  # noqa: PLC0415 - only tables need it

    # By default, chardet reads only the start of the data. It rejects a limit of 0.
    found = chardet.detect(data, include_encodings=(*_UNICODE, _CODE_PAGE), max_bytes=len(data) + 1, compat_names=False)
    encoding = found["encoding"] or _CODE_PAGE
    text = data.decode(encoding, "replace").translate(_INVISIBLE)
    if separator_line := _SEPARATOR_LINE.match(text):  # the header shows the separator too
        text = text[separator_line.end() :]
    note = f"{name} is not Unicode, so it is read as Windows-1252. If it has another encoding, save it as UTF-8."
    return TableText(text, () if encoding in _UNICODE else (note,))
