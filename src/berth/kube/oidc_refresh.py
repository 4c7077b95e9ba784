"""Refreshes the tokens of the auth-provider ``oidc``, with the official package ``kubernetes``.

The package gets that entry alone, and always a CA, because it would not check the issuer without one.

The image lacks that package. A refresh rewrites the kubeconfig, which loses its comments.
"""

import asyncio
import contextlib
import logging
import ssl
import threading
from concurrent.futures import Future
from typing import Final

from berth.kube.errors import CredentialsPendingError

_TIMEOUT_S: Final = 30.0  # the package sets no limit
_EXPIRED: Final = "e30.eyJleHAiOjB9.e30"  # claims {"exp": 0}: the package refreshes only if it sees an expired token
_SECRETS: Final = ("refresh-token", "client-secret")
_TALKATIVE: Final = ("oauthlib", "requests_oauthlib", "urllib3")  # at a high verbosity, they would log the tokens


async def refreshed_tokens(config: dict[str, str]) -> dict[str, str]:
    """The new ``id-token`` and ``refresh-token`` for the provider's *config*.

    Raises:
        CredentialsPendingError: the issuer gave none, or the package is missing. The text holds no secret.
    """
    result = Future[dict[str, str]]()
    result.set_running_or_notify_cancel()

    def work() -> None:
        try:
            result.set_result(_refresh(config))
        except Exception as error:  # noqa: BLE001 - the package passes on the errors of four libraries
            result.set_exception(CredentialsPendingError(_reason(error, config)))

    threading.Thread(target=work, daemon=True).start()  # the process would wait for an executor's thread at its end
    with contextlib.suppress(TimeoutError):
        return await asyncio.wait_for(asyncio.wrap_future(result), _TIMEOUT_S)
    raise CredentialsPendingError(f"the issuer did not answer within {_TIMEOUT_S:.0f} s")


def _refresh(config: dict[str, str]) -> dict[str, str]:
    import certifi  # noqa: PLC0415 - comes with the package
    import kubernetes  # noqa: PLC0415 - slow to import, and not in the image

    for name in _TALKATIVE:
        logging.getLogger(name).setLevel(logging.ERROR)
    own = {
        "client-secret": "",
        # Without a CA, the package would not check the issuer's certificate.
        "idp-certificate-authority": ssl.get_default_verify_paths().cafile or certifi.where(),
        **{key: value for key, value in config.items() if value},
        "idp-issuer-url": config["idp-issuer-url"].rstrip("/"),
        "id-token": _EXPIRED,
    }
    kubeconfig = {
        "contexts": [{"name": "only", "context": {"cluster": "only", "user": "only"}}],
        "clusters": [{"name": "only", "cluster": {}}],
        "users": [{"name": "only", "user": {"auth-provider": {"name": "oidc", "config": own}}}],
    }
    loader = kubernetes.config.kube_config.KubeConfigLoader(kubeconfig, active_context="only")
    loader.load_and_set(kubernetes.client.Configuration())
    if own["id-token"] == _EXPIRED:  # the package hides these two failures
        raise CredentialsPendingError("the issuer has no OpenID configuration, or refuses the request")
    return {key: own[key] for key in ("id-token", "refresh-token")}


def _reason(error: Exception, config: dict[str, str]) -> str:
    if isinstance(error, ImportError):
        return f"that needs the Python package kubernetes ({error}); install it, or run kubectl once"
    text = f"an answer of the issuer lacks {error}" if isinstance(error, KeyError) else str(error)
    for secret in filter(None, map(config.get, _SECRETS)):  # some issuers quote what they reject
        text = text.replace(secret, "REDACTED")
    return text.strip() or type(error).__name__
