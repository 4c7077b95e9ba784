"""Changed files are noticed once they have stopped changing."""

import asyncio
import hashlib
import os
from pathlib import Path

from testkit.fakes.mounted_files import mount
from testkit.fakes.virtual_time import in_virtual_time

from berth.core.config.options import RunOptions
from berth.tools.configs.config_files import POLL_S, ConfigFiles


def files_in(folder: Path) -> ConfigFiles:
    mount(folder, {"config.yaml": "1", "b.py": "3", "a.py": "2"})
    return ConfigFiles(RunOptions(config=str(folder / "config.yaml"), plugin_dir=str(folder)))


@in_virtual_time
async def test_changed_new_and_deleted_files_and_a_request_are_each_noticed_once(tmp_path: Path) -> None:
    files = files_in(tmp_path)
    new = tmp_path / "c.py"
    assert hashlib.sha256(b"123").hexdigest()[:12] == files.digest
    for change in (lambda: files_in(tmp_path), new.touch, new.unlink, files.requested.set):
        change()
        assert await files.poll()
        files.mark_read()
        assert not await files.poll()


@in_virtual_time
async def test_a_file_that_is_being_written_is_not_read_yet(tmp_path: Path) -> None:
    files = files_in(tmp_path)
    write = (tmp_path / "config.yaml").write_text
    write("half")
    asyncio.get_running_loop().call_later(POLL_S / 2, write, "the whole")
    assert [await files.poll(), await files.poll()] == [False, True]


def test_a_pipe_is_never_read(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    assert not ConfigFiles(RunOptions(config=str(tmp_path / "pipe"))).can_change
