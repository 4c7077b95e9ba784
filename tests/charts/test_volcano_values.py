"""The chart values that give Berth the default behaviour of Volcano."""

import pytest
import yaml
from e2e import helm

from berth.cli.flags.parsers.operator import operator_parser


def rendered(*flags):
    return list(yaml.safe_load_all(helm.render(helm.CHART, "berth", "berth", "--kube-version=1.37.0", *flags)))


@pytest.mark.slow
@pytest.mark.parametrize(("value", "field"), [("true", "absent"), ("false", False)])
def test_the_configuration_has_the_field_preemption_only_if_it_is_false(value, field):
    (data,) = (obj["data"] for obj in rendered(f"--set=preemption={value}") if "config.yaml" in obj.get("data", ()))
    assert yaml.safe_load(data["config.yaml"]).get("preemption", "absent") == field


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("values", "is_on"),
    [
        ("podGroups.volcano=true", True),
        ("quotas.from=Volcano", True),
        ("podGroups.waitForResourceQuotas=true", True),
        ("podGroups.volcano=true,podGroups.waitForResourceQuotas=false", False),
        ("podGroups.coscheduling=true", False),
    ],
)
def test_the_operator_gets_the_flag_and_the_permissions_for_resource_quotas_together(values, is_on):
    objects = rendered(f"--set={values}")
    operator = {obj["kind"]: obj for obj in objects if obj["metadata"]["name"].endswith("operator")}
    arguments = operator["Deployment"]["spec"]["template"]["spec"]["containers"][0]["args"]
    resources = {name for rule in operator["ClusterRole"]["rules"] for name in rule["resources"]}
    assert operator_parser().parse_args(arguments[1:]).wait_for_resource_quotas == is_on
    assert ("resourcequotas" in resources) == ("events" in resources) == is_on
