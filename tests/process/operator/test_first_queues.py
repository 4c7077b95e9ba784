"""The Queues that Volcano's controllers take for granted."""

import pytest
from testkit.fakes.scripted_api import ScriptedApi, answers
from testkit.fakes.virtual_time import in_virtual_time, loop_clock

from berth.kube.errors import KubeError
from berth.process.operator.first_queues import create_missing_queues


def names(api):
    return [sent.body["metadata"]["name"] for sent in api.sent]


@pytest.mark.parametrize(
    ("existing", "created"), [([], ["root", "default"]), (["default", "team"], ["root"]), (["root", "default"], [])]
)
@in_virtual_time
async def test_only_missing_queues_are_created_and_no_field_is_set(existing, created):
    api = ScriptedApi()
    await create_missing_queues(api, {("", name) for name in existing}, loop_clock())
    assert names(api) == created
    assert all(sent.body["spec"] == {} for sent in api.sent)


@in_virtual_time
async def test_a_refusal_is_logged_and_the_request_is_repeated(caplog):
    api = ScriptedApi(answers(KubeError("the webhook is down"), {}))
    await create_missing_queues(api, (), loop_clock())
    assert names(api) == ["root", "root", "default"]
    assert "the Queue root, which Volcano's controllers need, was not created: the webhook is down" in caplog.text
