"""Notices changes of the configuration file and of the files in `--plugin-dir`.

It polls. inotify misses changes on some file systems, and a watch of the ConfigMap would not serve static pods.
"""

import asyncio
import contextlib
import hashlib
from pathlib import Path
from typing import Final

from berth.core.config.document import read_bytes
from berth.core.config.options import RunOptions
from berth.kube.file_stamps import stamp

POLL_S: Final = 1.0  # a look at the files is cheap, and a change should apply at once
_DIGEST_LENGTH: Final = 12  # hex digits; enough to tell versions apart, and short enough for a label


class ConfigFiles:
    """Watches the configuration file and the plugin files for changes.

    Create it before the files are first read, so that no change is missed.

    Attributes:
        can_change: False if there is no configuration file, or if it is a pipe.
        digest: the start of the SHA-256 of all files in a row, at the last `mark_read`.
        requested: set it to ask for a reload at once.
    """

    def __init__(self, options: RunOptions) -> None:
        self._options = options
        self.can_change = stamp(options.config) is not None and Path(options.config).is_file()
        self.requested = asyncio.Event()
        self.digest = ""
        self._read: object = None
        if self.can_change:
            self.mark_read()

    def mark_read(self) -> None:
        """Remember the current state and hash of the files. Call it right before the files are loaded."""
        self._read = self._stamps()
        digest = hashlib.sha256()
        config, *plugins = self._paths()
        with contextlib.suppress(OSError):  # loading reports it
            digest.update(read_bytes(config))
        for path in plugins:
            with contextlib.suppress(OSError):
                digest.update(path.read_bytes())
        self.digest = digest.hexdigest()[:_DIGEST_LENGTH]

    def have_changed(self) -> bool:
        return self._stamps() != self._read

    async def poll(self) -> bool:
        """Wait up to `POLL_S`, and return True if a reload was requested or the files have changed.

        Changed files must stay the same for that long, because a program may still be writing them.
        """
        before = self._stamps()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(POLL_S):
                await self.requested.wait()
            self.requested.clear()
            return True
        return before != self._read and before == self._stamps()

    def _stamps(self) -> object:
        return [(path, stamp(str(path))) for path in self._paths()]

    def _paths(self) -> list[Path]:
        paths = [Path(self._options.config)]
        with contextlib.suppress(OSError):  # loading reports it
            paths += plugin_files(self._options.plugin_dir) if self._options.plugin_dir else ()
        return paths


def plugin_files(folder: str) -> list[Path]:
    """The Python files of *folder*, helpers included. Raises `OSError`."""
    return sorted(path for path in Path(folder).iterdir() if path.suffix == ".py" and not path.name.startswith("."))
