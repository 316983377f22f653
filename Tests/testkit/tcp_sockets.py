"""The TCP sockets over IPv4 of this machine, from /proc/net/tcp."""

import collections
import os
from pathlib import Path

# The program has closed the socket, and the other end has not confirmed that yet.
FIN_WAIT_1 = 4
# The socket has data to send, and the receiver has no room for it.
ZERO_WINDOW_TIMER = 4

Socket = collections.namedtuple("Socket", "local remote state timer inode")


def all_sockets():
    for line in Path("/proc/net/tcp").read_text().splitlines()[1:]:
        _, local, remote, state, _, timer, _, _, _, inode, *_ = line.split()
        yield Socket(local, remote, state=int(state, 16), timer=int(timer[:2], 16), inode=int(inode))


def peers_of(descriptor):
    """The other end of a connection within this machine, in a list that is empty once that end is gone."""
    sockets = list(all_sockets())
    inode = os.fstat(descriptor).st_ino
    reversed_addresses = [(each.remote, each.local) for each in sockets if each.inode == inode]
    return [each for each in sockets if (each.local, each.remote) in reversed_addresses]
