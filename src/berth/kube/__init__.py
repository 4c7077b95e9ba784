"""An asyncio client for the Kubernetes API, with the role that client-go has in kube-scheduler.

Read the modules in this order:

1. `credentials`: a `CredentialKeeper` loads and renews the credentials.
2. `session`: an `ApiSession` sends requests and streams over libcurl.
3. `reflector`: a `Reflector` keeps a local copy of one kind up to date, by list and watch.
4. `dispatcher`: a `Dispatcher` sends bindings and other writes, with a rate limit and retries. A `RequestLimiter`
   decides which write may run next.
5. `event_recorder` and `leases`: events and leader election.

Sessions share a keeper, but not their connections. The scheduler's watches, writes and lease use one session. This
package makes no scheduling decisions, and never imports `berth.core`.
"""
