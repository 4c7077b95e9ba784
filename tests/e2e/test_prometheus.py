"""The end-to-end tests wait for a Prometheus that is still starting."""

import gc
import threading
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer

from e2e.scenarios.prometheus import Prometheus


class Starting(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(HTTPStatus.SERVICE_UNAVAILABLE)


def test_a_starting_prometheus_does_not_answer_and_no_response_stays_open(recwarn):
    with HTTPServer(("127.0.0.1", 0), Starting) as server:
        thread = threading.Thread(target=server.handle_request)
        thread.start()
        assert not Prometheus(f"127.0.0.1:{server.server_port}").answers()
        thread.join()
    gc.collect()
    assert [str(each.message) for each in recwarn] == []
