"""The verbs of the API on objects: get, list, create, update, patch, delete.

Each verb takes a `Call` and returns encoded bytes. `normalization` prepares objects, and `object_registry` stores them.
"""

from berth.api.json_objects import JsonObject, section, without
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.normalization import conformed
from berth.simulated.apiserver.kinds.routes import Route
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.storage import patches
from berth.simulated.apiserver.storage.object_registry import ObjectRegistry
from berth.simulated.apiserver.storage.store import Entry, encode, encode_entry
from berth.simulated.sandbox.serving.calls import ApiResponse, Call, decode_body, delete_options, success
from berth.simulated.sandbox.serving.lists import Lists, key_of


class Verbs:
    """Answers the requests to read and write the objects of one registry."""

    def __init__(self, registry: ObjectRegistry, minor: str) -> None:
        self.registry = registry
        self._minor = minor
        self.lists = Lists(registry.store)

    def get(self, call: Call) -> ApiResponse:
        resource = call.route.resource
        return ApiResponse(200, encode_entry(resource, self.registry.get(resource, call.key)))

    def list_(self, call: Call) -> ApiResponse:
        return ApiResponse(200, self.lists.page(call).encode(call.route.resource))

    def create(self, call: Call) -> ApiResponse:
        obj, warnings = self._checked(call)
        return self._created(call, obj, warnings)

    def _created(self, call: Call, obj: JsonObject, warnings: tuple[str, ...]) -> ApiResponse:
        resource = call.route.resource
        namespace = _namespace_of(call.route, obj)
        entry = self.registry.create(resource, namespace, _stored(resource, obj), dry_run=call.dry_run)
        return ApiResponse(201, encode_entry(resource, entry), warnings)

    def update(self, call: Call) -> ApiResponse:
        route = call.route
        resource = call.route.resource
        obj, warnings = self._checked(call)
        _check_name(obj, route.name)
        _namespace_of(route, obj)
        obj = {**obj, "metadata": {**section(obj, "metadata"), "name": route.name}}
        if resource.create_on_update and not route.subresource and self._existing(call) is None:
            return self._created(call, obj, warnings)
        return self._updated(call, obj, warnings)

    def _updated(self, call: Call, obj: JsonObject, warnings: tuple[str, ...]) -> ApiResponse:
        route = call.route
        resource = call.route.resource
        entry = self.registry.update(
            resource, call.key, _stored(resource, obj), subresource=route.subresource, dry_run=call.dry_run
        )
        return ApiResponse(200, encode_entry(resource, entry), warnings)

    def patch(self, call: Call) -> ApiResponse:
        route = call.route
        resource = call.route.resource
        if call.content_type == patches.APPLY:
            return self._apply(call)
        shown = _shown(resource, self.registry.get(resource, call.key))
        typed = {"kind": resource.kind, "apiVersion": resource.api_version, **shown}
        patched = without(patches.patched(typed, call.body, call.content_type, resource), "kind", "apiVersion")
        patched, unknown = conformed(resource, patched, shown)
        if unknown and call.query.get("fieldValidation") == "Strict":
            raise errors.strict_patch(call.body.decode(errors="replace"), _texts(unknown))
        _check_name(patched, route.name)
        return self._updated(call, patched, _warnings(call, unknown))

    def _apply(self, call: Call) -> ApiResponse:
        route = call.route
        resource = call.route.resource
        applied = without(patches.decode_applied(call.body), "kind", "apiVersion")
        entry = self._existing(call)
        if entry is None:
            applied = {**applied, "metadata": {**section(applied, "metadata"), "name": route.name}}
            obj, unknown = conformed(resource, applied)
            return self._created(call, obj, self._reported(call, unknown))
        shown = _shown(resource, entry)
        obj, unknown = conformed(resource, patches.applied(shown, applied, resource), shown)
        return self._updated(call, obj, self._reported(call, unknown))

    def delete(self, call: Call) -> ApiResponse:
        """Delete an object, or set its deletionTimestamp."""
        resource = call.route.resource
        deletion = self.registry.delete(resource, call.key, delete_options(call))
        if not deletion.gone or resource.returns_deleted:
            return ApiResponse(200, encode_entry(resource, deletion.entry))
        details: JsonObject = {"name": call.route.name}
        if resource.group:
            details["group"] = resource.group
        details["kind"] = resource.plural
        details["uid"] = deletion.entry.obj["metadata"]["uid"]
        return ApiResponse(200, encode(success(self._minor, deletion.entry, details)))

    def delete_collection(self, call: Call) -> ApiResponse:
        """Delete all objects that the request selects."""
        page = self.lists.page(call)
        options = delete_options(call)
        for entry in page.entries:
            self.registry.delete(call.route.resource, key_of(entry), options)
        return ApiResponse(200, page.encode(call.route.resource))

    def body_object(self, call: Call) -> JsonObject:
        """Decode the object in a request's body, and check its kind. The result lacks `kind` and `apiVersion`.

        Raises:
            StatusError: 400, 415.
        """
        obj = decode_body(call)
        resource = call.route.resource
        kind = obj.pop("kind", resource.kind)
        api_version = obj.pop("apiVersion", resource.api_version)
        if (api_version, kind) != (resource.api_version, resource.kind):
            raise errors.bad_request(_mistyped(resource, api_version, kind))
        return obj

    def _checked(self, call: Call) -> tuple[JsonObject, tuple[str, ...]]:
        obj, unknown = conformed(call.route.resource, self.body_object(call))
        return obj, self._reported(call, unknown)

    def _reported(self, call: Call, unknown: list[str]) -> tuple[str, ...]:
        if unknown and call.query.get("fieldValidation") == "Strict":
            resource = call.route.resource
            handled = f'{resource.kind} in version "{resource.version}" cannot be handled as a {resource.kind}'
            raise errors.bad_request(f"{handled}: strict decoding error: {', '.join(_texts(unknown))}")
        return _warnings(call, unknown)

    def _existing(self, call: Call) -> Entry | None:
        return self.registry.store.collection(call.route.resource).get(call.key)


def _texts(unknown: list[str]) -> list[str]:
    return [f'unknown field "{path}"' for path in unknown]


def _warnings(call: Call, unknown: list[str]) -> tuple[str, ...]:
    return () if call.query.get("fieldValidation") == "Ignore" else tuple(_texts(unknown))


def _shown(resource: ServedResource, entry: Entry) -> JsonObject:
    return entry.obj if resource.from_stored is None else resource.from_stored(entry.obj)


def _stored(resource: ServedResource, obj: JsonObject) -> JsonObject:
    return obj if resource.to_stored is None else resource.to_stored(obj)


def _mistyped(resource: ServedResource, api_version: str, kind: str) -> str:
    """The message of Go's decoder for an object of another kind or version."""
    handled = f'{kind} in version "{api_version}" cannot be handled as a {resource.kind}'
    if api_version != resource.api_version:
        scheme = f'no kind "{kind}" is registered for version "{api_version}" in scheme "pkg/runtime/scheme.go:111"'
        return f"{handled}: {scheme}"
    package = resource.group.partition(".")[0] or "core"
    return f"{handled}: converting ({resource.version}.{kind}) to ({package}.{resource.kind}): unknown conversion"


def _check_name(obj: JsonObject, name: str) -> None:
    given = section(obj, "metadata").get("name") or name
    if given != name:
        raise errors.bad_request(f"the name of the object ({given}) does not match the name on the URL ({name})")


def _namespace_of(route: Route, obj: JsonObject) -> str:
    namespace = section(obj, "metadata").get("namespace", "")
    if route.resource.namespaced and namespace and namespace != route.namespace:
        raise errors.bad_request(
            "the namespace of the provided object does not match the namespace sent on the request"
        )
    return route.namespace
