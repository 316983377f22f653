"""Delays the packets that a machine of `networks` sends, until this program ends. `gray_failures.distant` runs it.

    delay_line.py ADDRESS SECONDS

It does the work of `tc qdisc add dev eth0 root netem delay`, which many kernels of virtual machines lack. Two routes
that are more specific than that of eth0 lead the packets into a TUN device. A raw socket later sends them on eth0.
"""

import fcntl
import ipaddress
import os
import queue
import socket
import struct
import subprocess
import sys
import threading
import time

DEVICE = "delay"
# From linux/if_tun.h.
TUNSETIFF = 0x400454CA
IFF_TUN = 0x0001
IFF_NO_PI = 0x1000
# Where an IPv4 header has its destination.
DESTINATION = slice(16, 20)


def divert_packets(address):
    """Returns the descriptor of the device. The device and its routes disappear when it is closed."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), IFF_TUN | IFF_NO_PI))
    subprocess.run(["ip", "link", "set", DEVICE, "up"], check=True)
    for half in ipaddress.ip_interface(f"{address}/24").network.subnets():
        subprocess.run(["ip", "route", "add", str(half), "dev", DEVICE, "src", address], check=True)
    return device


def send_when_due(packets):
    sender = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
    while True:
        due, packet = packets.get()
        time.sleep(max(0, due - time.monotonic()))
        sender.sendto(packet, (socket.inet_ntoa(packet[DESTINATION]), 0))


def main(address, seconds):
    packets = queue.SimpleQueue()
    threading.Thread(target=send_when_due, args=(packets,), daemon=True).start()
    device = divert_packets(address)
    print("delaying", flush=True)
    while True:
        packet = os.read(device, 1 << 16)
        ip_version = packet[0] >> 4
        if ip_version == 4:
            packets.put((time.monotonic() + seconds, packet))


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]))
