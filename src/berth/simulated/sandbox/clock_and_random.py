"""The sandbox's inputs from the system: the time and random numbers."""

import random
from datetime import UTC, datetime


def utc_now() -> datetime:
    """The system time, in UTC."""
    return datetime.now(UTC)


def random_bits(_name: str) -> int:
    return random.getrandbits(128)
