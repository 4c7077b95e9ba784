import socket
import ssl
from contextlib import ExitStack, suppress

from testkit.servers.webhook import LOOPBACK, HoldingWebhook


def test_its_end_closes_the_connections_that_have_sent_no_request():
    trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    trusting.check_hostname = False
    trusting.verify_mode = ssl.CERT_NONE
    with ExitStack() as stack:
        with HoldingWebhook("CREATE", "pods") as webhook:
            address = LOOPBACK, webhook.port
            unused = stack.enter_context(trusting.wrap_socket(socket.create_connection(address, 30)))
            in_handshake = stack.enter_context(socket.create_connection(address, 30))
        for connection in (unused, in_handshake):
            with suppress(ConnectionResetError):
                assert connection.recv(1) == b""
