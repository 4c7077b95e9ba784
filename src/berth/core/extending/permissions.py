"""`Permission`: the requests of a plugin that Berth's account must be allowed to send."""

import re
from typing import Final

from berth.core.config.field_errors import closest
from berth.core.extending.views import UsageError

_VERBS: Final = ("get", "list", "watch", "create", "update", "patch", "delete", "deletecollection")
_GROUP_VERSION: Final = re.compile(r"([a-z0-9.-]+/)?v[0-9][a-z0-9]*")
_RESOURCE: Final = re.compile(r"[a-z0-9-]+(/[a-z0-9-]+)?")
_NAMESPACE: Final = re.compile(r"[a-z0-9-]*")
_NAME: Final = re.compile(r"[^\s/%*]*")


class Permission:
    """Declares requests that the plugin sends through `self.api`, such as `Permission("v1", "pods", "patch")`.

    It takes an API version, a resource such as `pods/binding`, and RBAC verbs. The keywords `namespace` and `name`
    limit it. Assign it, or a list of them, to any attribute in the class or in `__init__`. `berth doctor` then checks
    it, and `--rbac` prints it. A `Watch` needs no declaration.
    """

    def __init__(self, group_version: str, resource: str, *verbs: str, namespace: str = "", name: str = "") -> None:
        _check("API version", group_version, _GROUP_VERSION, 'one such as "v1" or "apps/v1"')
        _check("resource", resource, _RESOURCE, 'a plural in lower case, such as "pods" or "pods/binding"')
        _check("namespace", namespace, _NAMESPACE, "the name of one namespace")
        _check("name", name, _NAME, "the name of one object, without its namespace")
        if not verbs:
            raise UsageError(f'Permission() got no verb for {resource}: want one or more, such as "get", "patch"')
        for verb in verbs:
            _check_verb(verb)
        if name and "create" in verbs and "/" not in resource:  # RBAC would accept such a rule, but never apply it
            raise UsageError(
                f'Permission() got the name {name!r} with the verb "create": want that verb without a name'
            )
        self._rule = group_version.rpartition("/")[0], resource, tuple(dict.fromkeys(verbs)), namespace, name


def _check(subject: str, value: object, pattern: re.Pattern[str], wanted: str) -> None:
    if not (isinstance(value, str) and pattern.fullmatch(value)):
        raise UsageError(f"Permission() got the {subject} {value!r}: want {wanted}")


def _check_verb(verb: object) -> None:
    if not isinstance(verb, str):
        raise UsageError(f"Permission() got the verb {verb!r}: want each verb as a string in an argument of its own")
    if verb not in _VERBS:
        meant = closest(verb, _VERBS)
        hint = f'; did you mean "{meant}"?' if meant else ""
        raise UsageError(f"Permission() got the verb {verb!r}: want one of {', '.join(_VERBS)}{hint}")


def declared_rules(plugin: object) -> list[tuple[str, str, tuple[str, ...], str, str]]:
    """Return the API group, resource, verbs, namespace and name of each `Permission` of a plugin object.

    Permissions are found by their type, like watches, because older plugins may have an attribute of any name.
    """
    members = {name: each for owner in (*reversed(type(plugin).__mro__), plugin) for name, each in vars(owner).items()}
    items = (item for each in members.values() for item in (each if isinstance(each, list | tuple) else (each,)))
    return [each._rule for each in items if isinstance(each, Permission)]  # noqa: SLF001 - private only for plugins
