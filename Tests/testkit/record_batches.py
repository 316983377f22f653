"""Builds record batches of format 2, also wrong ones, and finds the batches in a log."""

import ctypes
import struct
import time

from testkit import compression
from testkit.codec import signed_varint

HEADER_SIZE = 61
# The checksum covers a batch from this position on.
ATTRIBUTES_POSITION = 21
# Bits of the attributes.
LOG_APPEND, TRANSACTIONAL, CONTROL, DELETE_HORIZON = 8, 16, 32, 64


def _crc_of_byte(value):
    for _ in range(8):
        value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
    return value


_CRC_TABLE = [_crc_of_byte(byte) for byte in range(256)]

# The benchmarks and the conformance suite also run without any package.
try:
    from aiokafka.record.util import calc_crc32c as _native_crc32c
except ImportError:
    _native_crc32c = None


def use_crc32c_of(library):
    """Computes checksums with a shared library that was made of Sources/System/CMartletSystem/crc32c.c."""
    global _native_crc32c
    function = ctypes.CDLL(str(library)).martlet_crc32c
    function.restype = ctypes.c_uint32
    function.argtypes = [ctypes.c_uint32, ctypes.c_char_p, ctypes.c_size_t]

    def compute(content):
        return function(0, content, len(content))

    _native_crc32c = compute


def crc32c(content):
    if _native_crc32c:
        return _native_crc32c(content)
    value = 0xFFFFFFFF
    for byte in content:
        value = value >> 8 ^ _CRC_TABLE[(value ^ byte) & 0xFF]
    return value ^ 0xFFFFFFFF


def _with_length(content):
    if content is None:
        return signed_varint(-1)
    if isinstance(content, str):
        content = content.encode()
    return signed_varint(len(content)) + content


def encode_record(offset_delta, timestamp_delta, key, value, headers=()):
    body = b"\0" + signed_varint(timestamp_delta) + signed_varint(offset_delta)
    body += _with_length(key) + _with_length(value) + signed_varint(len(headers))
    for name, content in headers:
        body += _with_length(name) + _with_length(content)
    return _with_length(body)


def build_batch(
    records,
    *,
    codec=0,
    compress=None,
    timestamp=None,
    producer_id=-1,
    producer_epoch=-1,
    sequence=-1,
    transactional=False,
    control=False,
    attributes=0,
    last_offset_delta=None,
    count=None,
    max_timestamp=None,
    payload=None,
    offset_deltas=None,
    suffix=b"",
    **prefix,
):
    """One batch. A record is a value, or a tuple (key, value[, timestamp[, headers]]), with texts or bytes.

    `timestamp` is for the records without one, and is the present time by default. `compress` is a function to use in
    place of the module `compression`. The arguments from `attributes` on replace what a correct client would send:
    `payload` is all that follows the header, `suffix` follows the records before they are compressed, and `prefix` goes
    to `with_prefix`.
    """
    if timestamp is None:
        timestamp = int(time.time() * 1000)
    timestamps = []
    encoded = []
    for index, record in enumerate(records):
        parts = record if isinstance(record, tuple) else (None, record)
        key, value, own_timestamp, headers = parts + (None,) * (4 - len(parts))
        timestamps.append(timestamp if own_timestamp is None else own_timestamp)
        offset_delta = index if offset_deltas is None else offset_deltas[index]
        encoded.append(encode_record(offset_delta, timestamps[-1] - timestamps[0], key, value, headers or ()))
    if payload is None:
        content = b"".join(encoded) + suffix
        payload = compress(content) if compress else compression.compress(codec, content)
    header = struct.pack(
        ">hiqqqhii",
        codec | attributes | (TRANSACTIONAL if transactional else 0) | (CONTROL if control else 0),
        len(encoded) - 1 if last_offset_delta is None else last_offset_delta,
        timestamps[0] if timestamps else timestamp,
        max(timestamps, default=timestamp) if max_timestamp is None else max_timestamp,
        producer_id,
        producer_epoch,
        sequence,
        len(encoded) if count is None else count,
    )
    return with_prefix(header + payload, **prefix)


def with_prefix(content, *, base_offset=0, length=None, leader_epoch=-1, magic=2, crc=None):
    """Completes a batch whose `content` begins with the attributes.

    The length and the checksum are right by default.
    """
    if length is None:
        length = 9 + len(content)
    if crc is None:
        crc = crc32c(content)
    return struct.pack(">qiibI", base_offset, length, leader_epoch, magic, crc) + content


def split_batches(log):
    """Yields the batches of a segment or of a Fetch response, up to the first that is incomplete."""
    position = 0
    while position + HEADER_SIZE <= len(log):
        size = 12 + struct.unpack_from(">i", log, position + 8)[0]
        if size < HEADER_SIZE or position + size > len(log):
            return
        yield log[position : position + size]
        position += size


def batch_spans(log):
    """Yields the first offset, the last offset and the size of each whole batch."""
    for batch in split_batches(log):
        base_offset, last_offset_delta = struct.unpack_from(">q15xi", batch)
        yield base_offset, base_offset + last_offset_delta, len(batch)
