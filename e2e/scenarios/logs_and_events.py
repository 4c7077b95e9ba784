"""Collects the errors and warnings that an operator would see: in Berth's logs, and in events about its pods."""

import re
import subprocess
from pathlib import Path

from e2e.scenarios.cluster import SYSTEM, Object, get, name_of, node_of
from e2e.scenarios.installations import Installation

INFO_LINE = re.compile(r"I\d{4} ")


def describe(event: Object) -> str:
    return f"{event['involvedObject']['name']}: {event['reason']}: {event['message']}"


class Warnings:
    def __init__(self, berth: Installation, folder: Path) -> None:
        self._berth = berth
        self._folder = folder
        self._followers: dict[Path, subprocess.Popen[bytes]] = {}
        self._pod_uids: set[str] = set()
        self._removed: set[str] = set()
        self._reported: set[str] = set()
        self._ignored_pods: tuple[str, ...] = ()
        folder.mkdir(exist_ok=True)

    def follow(self) -> None:
        """Copy the log of each running container to a file, because a pod's log is deleted with the pod."""
        for pod in self._berth.pods():
            # Events name a static pod by the hash of its manifest.
            metadata = pod["metadata"]
            if metadata["uid"] in self._removed:
                continue
            self._pod_uids.add(metadata.get("annotations", {}).get("kubernetes.io/config.hash", metadata["uid"]))
            for status in pod["status"].get("containerStatuses", ()):
                file = self._folder / f"{name_of(pod)}.{status['restartCount']}.log"
                if "running" in status["state"] and file not in self._followers:
                    with file.open("wb") as output:
                        command = ["kubectl", f"--namespace={SYSTEM}", "logs", "--follow", name_of(pod)]
                        self._followers[file] = subprocess.Popen(command, stdout=output)

    def follow_again(self, node: str) -> None:
        """Copy the logs of the pods on *node* again. Their streams pass through the kubelet, and end with it."""
        prefixes = tuple(f"{name_of(pod)}." for pod in self._berth.pods() if node_of(pod) == node)
        for file, process in list(self._followers.items()):
            if file.name.startswith(prefixes):
                process.terminate()
                process.wait()
                del self._followers[file]
        self.follow()

    def ignore(self, *pod_names: str) -> None:
        """Leave out these pods for good. The log of a pod that was cut off may arrive only in a later scenario."""
        self._ignored_pods += pod_names

    def stop_following_operator(self) -> None:
        """Call this before the operator is removed. Helm deletes its account first, so its last seconds are noisy."""
        for pod in self._berth.pods():
            if "-operator-" in name_of(pod):
                self._pod_uids.discard(pod["metadata"]["uid"])
                self._removed.add(pod["metadata"]["uid"])
        for file, process in self._followers.items():
            if "-operator-" in file.name:
                process.terminate()

    def new(self) -> list[str]:
        """The log lines above the level of information, and the warning events, since the last call."""
        self.follow()
        events = get("events", "--field-selector=type=Warning")
        found = [describe(event) for event in events if event["involvedObject"].get("uid") in self._pod_uids]
        for file in self._followers:
            lines = file.read_text("utf-8").splitlines()
            found += [f"{file.name}: {line}" for line in lines if not INFO_LINE.match(line)]
        new = [each for each in found if each not in self._reported and not each.startswith(self._ignored_pods)]
        self._reported.update(new)
        return new

    def close(self) -> None:
        for process in self._followers.values():
            process.terminate()
            process.wait()
        assert any(file.stat().st_size for file in self._followers), "no log of Berth could be read"
