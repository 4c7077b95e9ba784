"""The recorded configuration."""

from typing import Any

import pytest
from testkit.builders.config import decoded, features_of, row_of, with_profile
from testkit.live.pod_groups import COSCHEDULING_PROFILE

from berth.core.config.encode import encode_config
from berth.tools.records.capture import recorded_config

PROFILES: list[dict[str, Any]] = [
    {},
    COSCHEDULING_PROFILE,
    {"plugins": {"multiPoint": {"enabled": [{"name": "ImageLocality", "weight": 7}]}}},
    {"plugins": {"multiPoint": {"disabled": [{"name": "NodePorts"}], "enabled": [{"name": "NodePorts"}]}}},
    {"plugins": {"multiPoint": {"disabled": [{"name": "VolumeBinding"}]}}},
    {"pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}]},
]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("minor", ["1.36", "1.37"])
@pytest.mark.parametrize("profile", PROFILES)
def test_it_reads_back_the_same_without_its_defaults(profile: dict[str, Any], minor: str) -> None:
    config = decoded(with_profile(**profile), minor=minor)
    document = recorded_config(config, minor, features_of(row_of(minor)).gates)
    assert "hardPodAffinityWeight" not in str(document)
    assert encode_config(decoded(document, minor=minor)) == encode_config(config)
