"""A damaged input file gives a result or an error message, and never a traceback."""

import gzip
import io
import json
import random
import tarfile
import zipfile
from pathlib import Path

import pytest
import yaml
import zstandard
from testkit.effort import cases
from testkit.generators.damaged_files import with_damaged_bytes, with_damaged_field

from berth.cli.main import main

ROOT = Path(__file__).parents[2]
OWN = "tests/property/samples"
OLD = "tests/released/3f2e8f1"
PLAY = f"simulate {OLD}/nodes.yaml FILE"
SIZE = "size FILE --node=cpu=16,memory=64Gi --zones=1 --max-nodes=4"
EXPLAIN = "explain -A FILE --time=0.1s"
QUOTAS = "examples/quotas/nodes.yaml examples/quotas/train.yaml --config=examples/quotas/scheduler.yaml"
RACKS = "examples/racks/nodes.yaml examples/racks/train.yaml"
COMMANDS = {
    f"{OWN}/exported.yaml": ("simulate FILE --drain=n1", "simulate FILE --anew -o json", EXPLAIN, SIZE),
    f"{OWN}/new.yaml": (PLAY, SIZE),
    f"{OWN}/parsable.txt": (PLAY,),
    f"{OWN}/aligned.txt": (PLAY,),
    f"{OLD}/jobs.csv": (PLAY,),
    f"{OLD}/racks.dump": ("simulate FILE", "queues FILE", EXPLAIN, SIZE),
    f"{OLD}/racks/20261228T012430.184920Z.jsonl.zst": ("replay FILE", "simulate FILE"),
    f"{OLD}/plan.yaml": ("move FILE --dry-run --kubeconfig=missing",),
    f"{OLD}/plan-room-for.json": ("move FILE --dry-run --kubeconfig=missing",),
    "src/berth/tools/sources/example_files/jobs.yaml": (PLAY,),
    "examples/quotas/teams.yaml": (f"queues FILE {QUOTAS}", f"simulate FILE {QUOTAS}"),
    "examples/racks/train.yaml": ("simulate examples/racks/nodes.yaml FILE --config=examples/racks/scheduler.yaml",),
    "examples/racks/scheduler.yaml": ("config check FILE", f"simulate {RACKS} --config FILE"),
    "examples/numa/cluster.yaml": ("simulate FILE --config=examples/numa/scheduler.yaml",),
}


def as_zip(data):
    with zipfile.ZipFile(packed := io.BytesIO(), "w") as archive:
        archive.writestr(zipfile.ZipInfo("caf\u00e9.yaml"), data, zipfile.ZIP_DEFLATED)
    return packed.getvalue()


def as_tar(data):
    member = tarfile.TarInfo("caf\u00e9.yaml")
    member.size = len(data)
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as archive:
        archive.addfile(member, io.BytesIO(data))
    return packed.getvalue()


def damaged(sample, draw):
    """Return the bytes of a sample, with one fault in a field, in its text, or in an archive around it."""
    data = (ROOT / sample).read_bytes()
    if sample.endswith((".txt", ".csv")) or not draw.randrange(5):
        return with_damaged_bytes(data, draw)
    if sample.endswith((".dump", ".zst")):
        data = zstandard.ZstdDecompressor().decompressobj(read_across_frames=True).decompress(data)
        documents = list(map(json.loads, data.splitlines()))
    elif sample.startswith(OWN) and not draw.randrange(5):
        return with_damaged_bytes(draw.choice((as_zip(data), as_tar(data), gzip.compress(as_tar(data), mtime=0))), draw)
    else:
        documents = list(yaml.safe_load_all(data))
    lines = (json.dumps(document, separators=(",", ":")) for document in with_damaged_field(documents, draw))
    return "".join(f"{line}\n" for line in lines).encode()


def run(command, file):
    return main([str(file) if word == "FILE" else word for word in command.split()])


@pytest.fixture(autouse=True)
def in_the_checkout(monkeypatch):
    monkeypatch.chdir(ROOT)
    monkeypatch.setattr("berth.tools.simulate.sizing.search._MOST_RUNS", 1)


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(cases(24)))
@pytest.mark.parametrize("sample", COMMANDS)
def test_a_damaged_file_gives_a_result_or_a_message(sample, seed, tmp_path, capsys):
    draw = random.Random(f"{sample} {seed}")
    file = tmp_path / Path(sample).name
    file.write_bytes(damaged(sample, draw))
    assert run(draw.choice(COMMANDS[sample]), file) in (0, 1, 3)
    assert "Traceback" not in "".join(capsys.readouterr())


@pytest.mark.parametrize(
    ("old", "new", "field"),
    [
        ("priority: 10", f"priority: {2**64}", "spec.priority"),
        ('startTime: "2026-03-02', 'startTime: "2026-02-30', "status.startTime"),
        *(
            ("uid: db-0,", f'uid: db-0, deletionTimestamp: "{time}",', "metadata.deletionTimestamp")
            for time in ("0001-01-01T00:00:00+01:00", "2026-02-30T00:00:00Z", "9999-12-31T23:59:59Z")
        ),
    ],
)
def test_a_number_or_a_time_out_of_range_is_named(old, new, field, tmp_path, capsys):
    file = tmp_path / "odd.yaml"
    file.write_text(Path(OWN, "exported.yaml").read_text("utf-8").replace(old, new))
    assert run(f"{PLAY} {OLD}/jobs.csv", file) == 1
    assert f"Pod default/db-0: {field}: " in capsys.readouterr().err


def test_a_damaged_name_in_a_zip_file_gives_a_message(tmp_path, capsys):
    file = tmp_path / "odd.zip"
    file.write_bytes(as_zip(b"{}").replace(b"caf", b"ca\xff"))
    assert run(PLAY, file) == 1
    assert "odd.zip: the archive cannot be read" in capsys.readouterr().err
