"""kubectl's flags for the connection to a cluster."""

from argparse import ArgumentTypeError, Namespace
from collections.abc import Callable

from berth.cli.terminal.command_name import called
from berth.kube.kubeconfig_reader import ClusterEntry, Overrides, UserEntry
from berth.tools.sources.connection import Connection


def add_connection_flags(add: Callable[..., object]) -> None:
    """Add kubectl's connection flags through *add*, the ``add_argument`` of a parser or group."""
    add("--kubeconfig", default="", metavar="FILE", help="default: $KUBECONFIG, then ~/.kube/config")
    add("--context", default="", metavar="NAME", help="the context in the kubeconfig")
    add("--cluster", dest="cluster_name", default="", metavar="NAME", help="the cluster in the kubeconfig")
    add("--user", dest="user_name", default="", metavar="NAME", help="the user in the kubeconfig")
    add("-s", "--server", default="", metavar="URL", help="the API server")
    add("--proxy-url", default="", metavar="URL", help="an http, https or socks5 proxy; default: $HTTPS_PROXY")
    add("--certificate-authority", default="", metavar="FILE", help="the CA of the server's certificate")
    add("--tls-server-name", default="", metavar="NAME", help="the name in the server's certificate")
    _add_switch(add, "--insecure-skip-tls-verify", "do not check the server's certificate")
    add("--token", default="", metavar="TOKEN", help="a bearer token")
    add("--client-certificate", default="", metavar="FILE", help="client certificate file for TLS")
    add("--client-key", default="", metavar="FILE", help="client key file for TLS")
    add("--username", default="", metavar="NAME", help="for basic authentication")
    add("--password", default="", metavar="TEXT", help="for basic authentication")
    add("--as", dest="as_user", default="", metavar="USER", help="act as this user")
    add("--as-group", action="append", default=[], metavar="GROUP", help="act as a member of this group; repeatable")
    add("--as-uid", default="", metavar="UID", help="act with this uid")
    add(
        "--as-user-extra",
        action="append",
        type=_pair,
        default=[],
        metavar="KEY=VALUE",
        help="act with this extra user attribute",
    )
    _add_switch(add, "--disable-compression", "do not ask for responses in gzip")
    add("--cache-dir", default="", metavar="FOLDER", help="has no effect, because Berth keeps no cache")


def _add_switch(add: Callable[..., object], flag: str, text: str) -> None:
    """Add a boolean flag that also takes ``=true`` and ``=false``.

    With ``nargs="?"``, it would swallow a pod's name.
    """
    name = flag.removeprefix("--").replace("-", "_")
    add(flag, f"{flag}=true", action="store_true", help=text)
    add(f"{flag}=false", dest=name, action="store_false", default=False, help="the default")


def _pair(text: str) -> tuple[str, str]:
    key, separator, value = text.partition("=")
    if not (key and separator):
        raise ArgumentTypeError(f"want KEY=VALUE, got {text!r}")
    return key, value


def connection_of(args: Namespace) -> Connection:
    return Connection(args.kubeconfig, _overrides(args), args.namespace, args.request_timeout, called("explain"))


def _overrides(args: Namespace) -> Overrides:
    extra: dict[str, list[str]] = {}
    for key, value in args.as_user_extra:
        extra.setdefault(key, []).append(value)
    cluster = ClusterEntry(
        server=args.server,
        tls_server_name=args.tls_server_name,
        insecure_skip_tls_verify=args.insecure_skip_tls_verify,
        certificate_authority=args.certificate_authority,
        proxy_url=args.proxy_url,
        disable_compression=args.disable_compression,
    )
    user = UserEntry(
        client_certificate=args.client_certificate,
        client_key=args.client_key,
        token=args.token,
        username=args.username,
        password=args.password,
        as_user=args.as_user,
        as_uid=args.as_uid,
        as_groups=args.as_group,
        as_user_extra=extra,
    )
    return Overrides(args.context, args.cluster_name, args.user_name, cluster, user)
