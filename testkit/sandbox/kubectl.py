"""Runs kubectl from asynchronous tests."""

import asyncio
import json
import os
from pathlib import Path
from typing import Any

COMMAND_TIMEOUT_S = 30.0


class Kubectl:
    """Runs kubectl. If it fails, raises an `AssertionError` with its output."""

    def __init__(self, program: str, config: Path) -> None:
        self._program = program
        self._environment = {**os.environ, "KUBECONFIG": str(config), "HOME": str(config.parent)}

    async def run(self, *arguments: str, text: str = "") -> tuple[int, str]:
        """Run kubectl, and return its exit code and output."""
        process = await asyncio.create_subprocess_exec(
            self._program,
            *arguments,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
            env=self._environment,
        )
        async with asyncio.timeout(COMMAND_TIMEOUT_S):
            output, _ = await process.communicate(text.encode())
        return process.returncode or 0, output.decode()

    async def __call__(self, *arguments: str, text: str = "") -> str:
        code, output = await self.run(*arguments, text=text)
        assert code == 0, output
        return output

    async def json(self, *arguments: str) -> Any:
        return json.loads(await self(*arguments, "-o", "json"))

    async def rows(self, *arguments: str) -> list[list[str]]:
        return [line.split() for line in (await self(*arguments)).splitlines()]
