"""The earlier release from which a scenario upgrades: its stored chart, and an image of its code."""

import shutil
import tempfile
from pathlib import Path

from e2e import image, released

COMMIT = released.LAST
IMAGE = f"berth:{COMMIT}"
CHART = image.ROOT / "tests" / "released" / COMMIT / "chart.tgz"


def is_in_history() -> bool:
    """False in a shallow clone, and in a copy without git."""
    return bool(released.find(COMMIT))


def build_image(base: str, archive: Path) -> None:
    """Build `IMAGE` from git's history. It gets today's packages, so that their layer is built only once."""
    with tempfile.TemporaryDirectory() as folder:
        released.extract(COMMIT, Path(folder))
        shutil.copy2(image.ROOT / "requirements.lock", folder)
        # Right after a release, the code is the same. The label still gives this image an ID of its own.
        label = f"--label=org.opencontainers.image.revision={COMMIT}"
        image.build(IMAGE, "", base, archive, ["--quiet", label], Path(folder))
