"""Writes Java's format JKS, for the tests that do not start Java. test_jks.py has keytool read what this writes."""

import hashlib
import struct

from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

# The AlgorithmIdentifier of the format's own cipher, in DER.
KEY_PROTECTOR = bytes.fromhex("300e060a2b060104012a021101010500")
SALT = bytes(range(20))
DATE = bytes(8)


def jks(password, keys=(), trusted=(), key_password=None):
    """The bytes of a store. `keys` and `trusted` are lists of `certificates.Identity`."""
    entries = []
    for number, identity in enumerate(keys):
        protected = _with_length(_protected_key(identity, key_password or password))
        chain = struct.pack(">I", len(identity.chain)) + b"".join(map(_certificate, identity.chain))
        entries.append(struct.pack(">I", 1) + _text(f"key-{number}") + DATE + protected + chain)
    for number, identity in enumerate(trusted):
        entries.append(struct.pack(">I", 2) + _text(f"trusted-{number}") + DATE + _certificate(identity.certificate))
    content = struct.pack(">III", 0xFEEDFEED, 2, len(entries)) + b"".join(entries)
    return content + _digest(password, b"Mighty Aphrodite" + content)


def _protected_key(identity, password):
    key = identity.key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
    stream = _digest(password, SALT)
    while len(stream) < len(key):
        stream += _digest(password, stream[-20:])
    data = SALT + bytes(plain ^ mask for plain, mask in zip(key, stream)) + _digest(password, key)
    return _der(0x30, KEY_PROTECTOR + _der(0x04, data))


def _digest(password, data):
    return hashlib.sha1(password.encode("utf-16-be") + data).digest()


def _der(tag, content):
    """The content has at least 128 bytes."""
    length = len(content).to_bytes((len(content).bit_length() + 7) // 8, "big")
    return bytes([tag, 0x80 | len(length)]) + length + content


def _certificate(certificate):
    return _text("X.509") + _with_length(certificate.public_bytes(Encoding.DER))


def _text(text):
    return struct.pack(">H", len(text)) + text.encode()


def _with_length(data):
    return struct.pack(">I", len(data)) + data
