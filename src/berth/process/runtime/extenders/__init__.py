"""The HTTP client for scheduler extenders, which speaks kube-scheduler's extender protocol.

`extender_client` executes the core's `CallExtender` instructions, and never retries a call. It is imported only if the
configuration has extenders. `extender_json` has the wire format.
"""
