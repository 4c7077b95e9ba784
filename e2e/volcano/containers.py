"""Predicts how the containers of Volcano's specs exit, without running them."""

from typing import NamedTuple

from berth.api.json_objects import JsonObject

COMMAND_NOT_FOUND = 127  # the shell's exit code; the specs use unknown commands to make pods fail


class Exit(NamedTuple):
    after_s: float
    code: int


def pod_exit(spec: JsonObject) -> Exit | None:
    """Return when and how a pod terminates, or None if it keeps running. The specs' pods have one container."""
    result = _container_exit(spec["containers"][0])
    policy = spec["restartPolicy"]
    if result is None or policy == "Always" or (policy == "OnFailure" and result.code):
        return None
    return result


def _container_exit(container: JsonObject) -> Exit | None:
    words = [*container.get("command", ()), *container.get("args", ())]
    if not words:
        # The default command of busybox is a shell without input. The other images run servers.
        return Exit(0, 0) if container["image"].startswith("busybox") else None
    script = words[2] if words[1:2] == ["-c"] else " ".join(words)
    elapsed_s = 0.0
    for command in script.split("&&"):
        match command.split():
            case ["sleep", duration]:
                elapsed_s += float(duration.removesuffix("s"))
            case ["exit", code]:
                return Exit(elapsed_s, int(code))
            case _:
                return Exit(elapsed_s, COMMAND_NOT_FOUND)
    return Exit(elapsed_s, 0)
