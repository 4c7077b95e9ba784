"""Maps well-known error messages of kubelets, provisioners, autoscalers and the API server to a cause and a fix."""

import re
from collections.abc import Iterable
from typing import Final

from berth.tools.explain.document import Finding
from berth.tools.explain.formatting import shortened
from berth.tools.explain.messages.rare_rejections import ON_COLLISION

NO_GUESS: Final = "show this message to a cluster admin, because Berth knows no usual fix for it"

_MOST_READ: Final = 2000  # characters of a message; tenants can write events
_IMAGE: Final = re.compile(r'(?:(?:pull|pulling|unpack|Container) image "|manifest for |access denied for )([^" ,]+)')

# A pattern, its meaning, and the usual fix. The first row that matches counts, and its groups fill the braces.
_PULL_ROWS: Final = (
    ("sandbox image", "{node} cannot pull the sandbox image", "check that image's name, and the runtime's login"),
    ("too ?many ?requests", "the registry limits the pulls of {image}", "use a pull secret, or a mirror"),
    (
        "no match for platform|no matching manifest",
        "{image} is not built for {node}",
        "use an image for that processor",
    ),
    ("x509", "{node} does not trust the registry of {image}", "give the runtime that registry's CA"),
    ("HTTP response to HTTPS", "the registry of {image} has no TLS", "give it TLS, or let the runtime use HTTP"),
    ("no space left", "{node} has no disk space for {image}", "free or enlarge that disk"),
    ("dial tcp|timeout", "{node} cannot reach the registry of {image}", "check its name, DNS and proxy"),
    (r" 50\d ", "the registry of {image} fails", "wait for it, or use a mirror"),
    ("does not exist or may", "{image} is missing or private", "correct its name, or add a pull secret"),
    ("authoriz|denied|forbidden|no basic auth", "the registry refuses {image}", "add a valid pull secret"),
    ("not found|manifest unknown", "the image {image} does not exist", "correct its name or tag"),
    ("policy of Never", "{node} lacks {image}, and may not pull it", "load it there, or change imagePullPolicy"),
    ("Back-off pulling image$", "the image {image} cannot be pulled", "check its name, and the pull secret"),
)
_ROWS: Final = (
    ("DeviceAllocatedTwice", "its device is allocated twice", ON_COLLISION),
    _PULL_ROWS[0],
    (
        r"image pull secrets \((?P<name>[^)]+)\)",
        "its pull secret {name} cannot be read",
        "create it in the pod's namespace",
    ),
    ("InvalidImageName", "the name of its image is malformed", "correct that name"),
    ("(ErrImagePull|ImagePullBackOff):$", "its image cannot be pulled", "check its name, and the pull secret"),
    # Configuration and volumes.
    (
        r"find key (?P<key>\S+) in (?P<name>\w+ \S+)",
        "the {name} lacks the key {key}",
        "add that key, or correct its name",
    ),
    (r"non-existent (config|secret) key: (?P<key>\S+)", "a volume lacks the key {key}", "add it, or correct its name"),
    (
        r'(?P<name>(secret|configmap)s? "[^"]+") not found',
        "the {name} does not exist",
        "create it, or correct its name",
    ),
    ("has runAsNonRoot and image", "it has runAsNonRoot, and its image may run as root", "set runAsUser above 0"),
    (
        r"mount\.<type> helper",
        "{node} lacks the client for this file system",
        "install it there, such as nfs-common for NFS",
    ),
    (
        "mount.nfs4?: access denied",
        "the NFS server refuses {node}",
        "check the path and the allowed hosts of the export",
    ),
    ("mount.nfs4?: .*No such file", "the NFS server lacks that path", "create and export it, or correct the path"),
    (
        "mount.nfs4?: (Connection|No route|Failed to resolve)",
        "{node} cannot reach the NFS server",
        "check its address, and the firewall",
    ),
    (r"hostPath type check failed: (?P<fault>.+)", "on {node}, {fault}", "provide it there, or correct the hostPath"),
    (r'NewMounter.* path "(?P<path>[^"]+)" does not exist', "{node} lacks {path}", "mount or create that path there"),
    (
        r"(driver name|not contain driver) (?P<name>\S+)( not found|$)",
        "{node} does not run the driver {name}",
        "start the driver's pod there",
    ),
    (
        "Multi-Attach|VolumeInUse|Waiting for detach",
        "another node still has its volume",
        "end the pod that uses it there",
    ),
    (
        "UnauthorizedOperation|AccessDenied|AuthorizationFailed|NoCredentialProviders",
        "the cloud does not accept the driver's credentials",
        "give the driver's service account a role of the cloud with that permission",
    ),
    ("RUN fsck|'fsck' found errors", "the file system of its volume is damaged", "take a snapshot, and then run fsck"),
    (
        "already mounted or mount point busy|is apparently in use by the system",
        "another program on {node} holds its disk",
        "if multipathd runs there, put such disks on its blacklist",
    ),
    # Network and runtime.
    ("cloud controller manager", "{node} waits for the cloud controller manager", "install that, or read its log"),
    (
        "assign an IP address|no IP addresses available",
        "{node} gets no IP address for it",
        "add addresses to the subnet, or free some",
    ),
    (
        "cni plugin not initialized|network is not ready",
        "{node} lacks a working network plugin",
        "install a network plugin, or read the log of its pod",
    ),
    (
        "(?P<name>flannel|calico)/(subnet.env|nodename)",
        "{name} is not ready on {node}",
        "read the log of its pod there",
    ),
    (
        r'no runtime for (?P<name>"[^"]+")',
        "{node} lacks the runtime {name}",
        "configure it there, or correct runtimeClassName",
    ),
    # Admission.
    (
        r"exceeded quota: (?P<name>[^,\s]+), requested: \S*(requests.storage|persistentvolumeclaims)",
        "their claims would exceed the ResourceQuota {name}",
        "have it raised",
    ),
    (
        r"less than or equal to (?P<name>\S+) limit",
        "they ask for more {name} than a LimitRange's default limit",
        "set a limit of your own, or lower the request",
    ),
    (
        r"exceeded quota: (?P<name>[^,\s]+)",
        "they would exceed the ResourceQuota {name}",
        "have it raised, or lower the request",
    ),
    (
        "failed quota",
        "a ResourceQuota demands requests or limits",
        "set them in each container and init container that the message names",
    ),
    (
        r'(?P<name>serviceaccount "[^"]+") not found',
        "the {name} does not exist",
        "create it, or correct its name",
    ),
    ("violates PodSecurity", "they break the namespace's Pod Security level", "set the fields that the message names"),
    ("usage per|request ratio per", "they break the namespace's LimitRange", "keep requests and limits within it"),
    (
        r'failed calling webhook (?P<name>"[^"]+")',
        "the webhook {name} fails",
        "bring it back into service; if it was uninstalled, delete its configuration",
    ),
    (r'webhook (?P<name>"[^"]+") denied', "the webhook {name} refuses them", "change the template as its message says"),
    (
        r"(pvc|claim) \S+ is being deleted",
        "a claim is being deleted",
        "first give its volume the reclaim policy Retain, or its data is destroyed; only then end the pods that use it",
    ),
)


def usual_fix(reports: Iterable[tuple[str, str]], node: str = "its node") -> Finding | None:
    """Return the cause and fix for the first (reason, message) pair in *reports* that is a known error, or None.

    The cause refers to the node that has the error as *node*.
    """
    for reason, message in reports:
        words = [f"{reason}:", *shortened(message, _MOST_READ).split()]
        named = _IMAGE.search(" ".join(words))
        image = named[1] if named else ""
        if image:  # drop image names and URLs, which could match a pattern by accident
            words = [word for word in words if image not in word and "/" not in word]
        text = " ".join(words)
        for pattern, meaning, fix in _PULL_ROWS if image else _ROWS:
            if match := re.search(pattern, text, re.IGNORECASE):
                return Finding(meaning.format(image=image, node=node, **match.groupdict()), fix, quote=message)
    return None
