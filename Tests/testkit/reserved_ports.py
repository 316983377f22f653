"""TCP ports for the servers that tests start.

A reservation is held, so a port stays its server's also during a restart.

    port = reserve_port()

A reservation is a socket that is bound and does not listen. Linux then gives the port neither to another bind to port 0
nor to an outgoing connection, and refuses connections to it. A server that sets SO_REUSEADDR, as Martlet, Go and Java
do, can listen on it.
"""

import contextlib
import random
import socket

_held = []


def reserve_port():
    return _hold(_bind(0))


def reserve_ports(count):
    return [reserve_port() for _ in range(count)]


def reserve_port_range(count):
    """The first of `count` consecutive ports.

    They are below the range for outgoing connections, which has few such gaps.
    """
    for first in random.sample(range(20_000, 32_000, count), 50):
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            sockets = [stack.enter_context(_bind(port)) for port in range(first, first + count)]
            stack.pop_all()
            return min(map(_hold, sockets))
    raise OSError(f"no {count} consecutive ports are free")


def is_listening(port, host="127.0.0.1"):
    """Whether a server accepts connections on this port."""
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


def release_ports():
    while _held:
        _held.pop().close()


def _bind(port):
    """Binds on all addresses, without SO_REUSEADDR: with it, the bind would succeed on a port that somebody else has
    reserved.
    """
    is_dual = socket.has_dualstack_ipv6()
    bound = socket.socket(socket.AF_INET6 if is_dual else socket.AF_INET)
    try:
        if is_dual:
            bound.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        bound.bind(("", port))
    except OSError:
        bound.close()
        raise
    return bound


def _hold(bound):
    bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    _held.append(bound)
    return bound.getsockname()[1]
