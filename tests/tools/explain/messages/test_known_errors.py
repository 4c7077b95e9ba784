import pytest

from berth.tools.explain.messages.known_errors import usual_fix

QUOTA = "exceeded quota: team, requested: {0}=2, used: {0}=2, limited: {0}=3"


@pytest.mark.parametrize(
    ("message", "advice"),
    [
        (QUOTA.format("requests.storage"), "have it raised"),
        (QUOTA.format("requests.cpu"), "have it raised, or lower the request"),
        ("must be less than or equal to cpu limit of 500m", "set a limit of your own, or lower the request"),
        ("open /run/flannel/subnet.env: no such file", "read the log of its pod there"),
        ("you might need a /sbin/mount.<type> helper program", "install it there, such as nfs-common for NFS"),
        ("Unable to retrieve some image pull secrets (login)", "create it in the pod's namespace"),
        ('failed to pull image "db:1": failed to authorize: 503 Service Unavailable', "wait for it, or use a mirror"),
        ('failed to pull image "db:1": failed to authorize: 401 Unauthorized', "add a valid pull secret"),
        ("manifest for db:9 not found: manifest unknown", "correct its name or tag"),
    ],
)
def test_a_known_message_is_quoted_with_its_fix(message, advice):
    finding = usual_fix([("Failed", message)])
    assert (finding.advice, finding.quote) == (advice, message)


def test_an_unknown_message_gets_no_guess():
    assert usual_fix([("FailedMount", "the moon is full")]) is None
