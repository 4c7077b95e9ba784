import subprocess
import sys

import pytest

from berth.simulated.worlds.snapshot import InputError
from berth.tools.sources.example import EXAMPLE_FOLDER
from berth.tools.sources.files import read_files
from berth.tools.sources.table_text import decoded

CSV = "team,arrival,run time,cpu\r\n{team},0s,1h,1\r\n"
SACCT = "JobID|Account|Submit|Elapsed|NCPUS\n1|{team}|2026-03-02T08:00:00|01:00:00|1\n"
NOTE = "{} is not Unicode, so it is read as Windows-1252. If it has another encoding, save it as UTF-8."
READ_MANIFESTS = """
import sys

from berth.tools.sources.files import read_files

assert read_files(sys.argv[1:]).objects
print(*sys.modules)
"""


@pytest.mark.parametrize("mark", ["", "\ufeff"], ids=["no mark", "mark"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_unicode_needs_no_note(encoding, mark):
    for team in ("vision", "Café", "视觉组", "a\ufffdb"):
        text = CSV.format(team=team)
        assert decoded((mark + text).encode(encoding)) == (text, ())


@pytest.mark.parametrize("team", ["Größe", "Modèle", "Müller", "Produção", "Núñez", "Søren", "5 €", "“big”", "a\xa0b"])
def test_western_words_are_not_taken_for_another_code_page(team):
    header, row = CSV.format(team=team).splitlines(keepends=True)
    for text in (header + row, header + 200 * row, header + 200 * "vision,0s,1h,1\r\n" + row):
        assert decoded(text.encode("cp1252"), "t.csv") == (text, (NOTE.format("t.csv"),))


@pytest.mark.parametrize("encoding", ["utf-8", "cp1252"])
def test_the_last_row_of_a_large_table_decides_the_encoding(encoding):
    text = CSV.format(team="vision") + 20_000 * "vision,0s,1h,1\r\n" + "Café,0s,1h,1\r\n"
    assert decoded(text.encode(encoding)).text.splitlines()[-1] == "Café,0s,1h,1"


@pytest.mark.parametrize("form", [CSV, SACCT], ids=["CSV", "sacct"])
@pytest.mark.parametrize(
    ("team", "encoding"), [("Café", "cp1252"), ("Výzkum řeči", "cp1250"), ("视觉组", "gbk"), ("画像、班", "shift_jis")]
)
def test_a_table_in_any_code_page_gets_the_note(tmp_path, form, team, encoding):
    path = tmp_path / "export"
    path.write_bytes(form.format(team=team).encode(encoding))
    assert NOTE.format(path) in read_files([path]).notes


@pytest.mark.parametrize("data", [b"", bytes(range(9)) * 20], ids=["empty", "binary"])
def test_a_file_without_text_lacks_the_header(tmp_path, data):
    (tmp_path / "jobs.csv").write_bytes(data)
    with pytest.raises(InputError, match=r"jobs\.csv:1: want a header that names the columns"):
        read_files([tmp_path / "jobs.csv"])


@pytest.mark.slow
def test_manifests_do_not_import_chardet():
    command = [sys.executable, "-c", READ_MANIFESTS, EXAMPLE_FOLDER / "now.yaml"]
    imported = subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()
    assert "berth.tools.sources.table_text" in imported
    assert "chardet" not in imported


def test_control_characters_do_not_garble_a_table_in_the_code_page():
    text = CSV.format(team="Büro\x1b\x01")
    assert decoded(text.encode("cp1252")).text == text
