"""All flags of the scheduler, in upstream's groups. Their defaults are in `RunOptions`."""

import msgspec

from berth.cli.flags import flag_kinds as kinds
from berth.cli.flags.flag_kinds import FlagKind


class Flag(msgspec.Struct, frozen=True):
    """One flag; ``short`` is its one-letter form, if it has one."""

    name: str
    kind: FlagKind
    help: str
    short: str = ""

    @property
    def field(self) -> str:
        """The field of ``RunOptions`` that holds the value."""
        return self.name.replace("-", "_")


GROUPS: dict[str, tuple[Flag, ...]] = {
    "Misc": (
        Flag("config", kinds.STRING, "KubeSchedulerConfiguration file"),
        Flag("master", kinds.STRING, "URL of the API server; overrides the kubeconfig's"),
        Flag("write-config-to", kinds.STRING, "write the configuration in use to this file and exit"),
    ),
    "Secure serving": (
        Flag("bind-address", kinds.IP, "address to listen on; 0.0.0.0 or :: for all"),
        Flag("cert-dir", kinds.STRING, "directory for a generated certificate; kept in memory if empty"),
        Flag("disable-http2-serving", kinds.BOOL, "no effect: Berth always serves HTTP/1.1"),
        Flag("http2-max-streams-per-connection", kinds.INT, "no effect: Berth does not serve HTTP/2"),
        Flag("permit-address-sharing", kinds.BOOL, "no effect: Berth always sets SO_REUSEADDR"),
        Flag("permit-port-sharing", kinds.BOOL, "listen with SO_REUSEPORT"),
        Flag("secure-port", kinds.INT, "port for HTTPS; 0 serves nothing"),
        Flag("tls-cert-file", kinds.STRING, "serving certificate; reloaded when it changes"),
        Flag("tls-cipher-suites", kinds.STRINGS, "IANA names of the suites below TLS 1.3"),
        Flag("tls-curve-preferences", kinds.INTS, "numeric ids of key exchanges, in order of preference"),
        Flag("tls-min-version", kinds.STRING, "VersionTLS10, VersionTLS11, VersionTLS12 or VersionTLS13"),
        Flag("tls-private-key-file", kinds.STRING, "key of the serving certificate"),
        Flag("tls-sni-cert-key", kinds.SNI, "certificate and key by server name; repeatable"),
    ),
    "Authentication": (
        Flag("authentication-kubeconfig", kinds.STRING, "kubeconfig for token reviews; empty for in-cluster"),
        Flag("authentication-skip-lookup", kinds.BOOL, "do not read the authentication ConfigMap"),
        Flag("authentication-token-webhook-cache-ttl", kinds.DURATION, "how long token reviews are kept"),
        Flag("authentication-tolerate-lookup-failure", kinds.BOOL, "go on when the ConfigMap cannot be read"),
        Flag("client-ca-file", kinds.STRING, "authority of client certificates"),
        Flag("requestheader-allowed-names", kinds.STRINGS, "common names of front proxies; any if empty"),
        Flag("requestheader-client-ca-file", kinds.STRING, "authority of front proxies"),
        Flag("requestheader-extra-headers-prefix", kinds.STRINGS, "prefixes of extra headers"),
        Flag("requestheader-group-headers", kinds.STRINGS, "headers that name groups"),
        Flag("requestheader-uid-headers", kinds.STRINGS, "headers that name the user's UID"),
        Flag("requestheader-username-headers", kinds.STRINGS, "headers that name the user"),
    ),
    "Authorization": (
        Flag("authorization-always-allow-paths", kinds.STRINGS, "paths open to all; a final * is a prefix"),
        Flag("authorization-kubeconfig", kinds.STRING, "kubeconfig for access reviews; empty for in-cluster"),
        Flag("authorization-webhook-cache-authorized-ttl", kinds.DURATION, "how long permissions are kept"),
        Flag("authorization-webhook-cache-unauthorized-ttl", kinds.DURATION, "how long refusals are kept"),
    ),
    "Deprecated": (
        Flag("contention-profiling", kinds.BOOL, "deprecated, without effect"),
        Flag("kube-api-burst", kinds.INT32, "deprecated: clientConnection.burst, ignored with --config"),
        Flag("kube-api-content-type", kinds.STRING, "deprecated, without effect: Berth sends JSON"),
        Flag("kube-api-qps", kinds.FLOAT, "deprecated: clientConnection.qps, ignored with --config"),
        Flag("kubeconfig", kinds.STRING, "deprecated: clientConnection.kubeconfig, ignored with --config"),
        Flag("pod-max-in-unschedulable-pods-duration", kinds.DURATION, "deprecated: longest stay without a retry"),
        Flag("profiling", kinds.BOOL, "deprecated: enableProfiling, ignored with --config"),
    ),
    "Leader election": (
        Flag("leader-elect", kinds.BOOL, "compete for the lease before scheduling"),
        Flag("leader-elect-lease-duration", kinds.DURATION, "how long others wait before they take over"),
        Flag("leader-elect-renew-deadline", kinds.DURATION, "how long the leader tries to renew before it gives up"),
        Flag("leader-elect-resource-lock", kinds.STRING, "kind of lock; only leases"),
        Flag("leader-elect-resource-name", kinds.STRING, "name of the lease"),
        Flag("leader-elect-resource-namespace", kinds.STRING, "namespace of the lease"),
        Flag("leader-elect-retry-period", kinds.DURATION, "time between attempts"),
    ),
    "Feature gates and versions": (
        Flag("emulated-version", kinds.COMPONENT_VERSION, "minor version to act as; the API server's if not given"),
        Flag("feature-gates", kinds.GATES, "feature gates to set; repeatable"),
        Flag("min-compatibility-version", kinds.COMPONENT_VERSION, "turns on the gates that rule out a rollback"),
    ),
    "Metrics": (
        Flag("allow-metric-labels", kinds.METRIC_LABELS, "values that a metric's label may take; repeatable"),
        Flag("allow-metric-labels-manifest", kinds.STRING, "YAML file of the same; excludes the flag"),
        Flag("disabled-metrics", kinds.STRINGS, "full names of metrics to turn off"),
        Flag("show-hidden-metrics-for-version", kinds.STRING, "previous minor whose hidden metrics are shown"),
    ),
    "Logs": (
        Flag("log-flush-frequency", kinds.DURATION, "no effect: each line is written at once"),
        Flag("log-json-info-buffer-size", kinds.QUANTITY, "alpha, without effect"),
        Flag("log-json-split-stream", kinds.BOOL, "alpha: info to stdout, errors to stderr, json format"),
        Flag("log-text-info-buffer-size", kinds.QUANTITY, "alpha, without effect"),
        Flag("log-text-split-stream", kinds.BOOL, "alpha: info to stdout, errors to stderr, text format"),
        Flag("logging-format", kinds.STRING, "text or json"),
        Flag("v", kinds.INT32, "verbosity of the log", short="v"),
        Flag("vmodule", kinds.VMODULE, "verbosity by file pattern, text format only"),
    ),
    "Berth": (
        Flag("autoscaler-patience", kinds.DURATION, "how long a gang waits for new nodes before it backs off"),
        Flag("cluster-grows", kinds.BOOL, "a node autoscaler adds nodes to this cluster"),
        Flag("eviction-delay", kinds.DURATION, "how long a pod waits for a new node before it preempts others"),
        Flag("held-room", kinds.HELD_ROOM, "overrides reservation settings (heldRoom), as in forGangsAfter=0s"),
        Flag("placeholder-namespace", kinds.STRING, "namespace of the placeholder pods; empty disables them"),
        Flag("plugin", kinds.STRINGS, "plugin to load, as module:Class; repeatable"),
        Flag("plugin-dir", kinds.STRING, "folder whose Python files define plugins"),
        Flag("plugin-memory", kinds.QUANTITY, "memory limit of each custom plugin; 0 for no limit"),
        Flag("plugin-timeout", kinds.DURATION, "timeout of one call of a custom plugin, for all nodes; 0 for no limit"),
        Flag("record", kinds.STRING, "folder in which the leader records its decisions, for berth replay"),
        Flag("record-size", kinds.QUANTITY, "size limit of the --record folder; the oldest files are deleted"),
        Flag("self-audit-period", kinds.DURATION, "time between comparisons of cache and informers; 0 for none"),
        Flag("ui", kinds.BOOL, "serve a web page at /ui/ on the HTTPS port, for berth ui"),
        Flag("victim-patience", kinds.DURATION, "time that evicted pods may take beyond their grace period"),
    ),
    "Global": (Flag("version", kinds.VERSION, "print the version and exit; raw prints all of it"),),
}
"""All flags by group, as ``--help`` prints them."""

FLAGS: dict[str, Flag] = {flag.name: flag for group in GROUPS.values() for flag in group}
"""All flags by name."""
