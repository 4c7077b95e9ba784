"""CPU time of the costliest CEL selectors that Berth still runs."""

import time

from testkit.builders.costly_selectors import COSTLY

from berth.api.dra import Device, DeviceAttribute
from berth.core.plugins.dynamic_resources.cel import CelDevice, ExpressionError

DEVICE = Device(attributes={"a": DeviceAttribute(int_value=1)})


def measure(expression: str) -> tuple[float, bool]:
    """The longest step in seconds, and True if the selector was refused for its cost."""
    device = CelDevice("d", DEVICE)
    longest_s = 0.0
    is_refused = False
    start_s = time.process_time()
    while device.compile_step(expression):
        longest_s = max(longest_s, time.process_time() - start_s)
        start_s = time.process_time()
    try:
        device.matches(expression)
    except ExpressionError as error:
        is_refused = "want at most" in str(error)
    return max(longest_s, time.process_time() - start_s), is_refused


def main() -> None:
    measure("'a'.find('a') == 'a'")  # imports the libraries
    for case, selector in COSTLY.items():
        size = 0
        longest_s = 0.0
        is_refused = False
        while not is_refused and size < 1000:
            size += 1 + size // 10
            step_s, is_refused = measure(selector(size))
            longest_s = max(longest_s, step_s)
        print(f"{case:30} longest step {longest_s * 1000:6.1f} ms, refused from size {size}", flush=True)


if __name__ == "__main__":
    main()
