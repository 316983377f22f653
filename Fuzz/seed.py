#!/usr/bin/env python3
"""Writes inputs from real bytes, from which fuzzing starts: `PYTHONPATH=Tests Fuzz/seed.py FOLDER` makes
FOLDER/TARGET/….

They come from the vectors and data directories that the tests have, and from the properties files of KAFKA_HOME if that
is set.
"""

import hashlib
import json
import os
import re
import struct
import sys
import tarfile
import tempfile
from pathlib import Path

from testkit.certificates import Identity
from testkit.java_key_stores import jks
from testkit.pages import code_blocks
from testkit.paths import ROOT
from testkit.record_batches import split_batches
from testkit.telemetry import metric
from testkit.wire import CODEC

FIXTURES = ROOT / "Tests/Fixtures"
KINDS = {".log": 0, ".index": 1, ".timeindex": 2, ".txnindex": 3, ".snapshot": 4}
BASES = {0: 0, 1: 1, 3: 2, 10: 3, 100: 4, 1000: 5}
CODECS = {1: "gzip", 2: "snappy", 3: "lz4", 4: "zstd"}


class Seeds:
    def __init__(self, folder):
        self.folder = Path(folder)

    def add(self, target, content):
        if len(content) > 16384:
            return
        folder = self.folder / target
        folder.mkdir(parents=True, exist_ok=True)
        (folder / hashlib.sha1(content).hexdigest()).write_bytes(content)


def part(content):
    return struct.pack(">H", len(content)) + content


def messages(seeds):
    """Every message in every version, behind a header."""
    stored = ROOT / "Tests/Unit/Wire/KafkaMessagesTests/Resources/vectors.txt"
    vectors = [line.split() for line in stored.read_text().splitlines()]
    vectors = [(words[0], int(words[1]), words[2] if len(words) > 2 else "") for words in vectors if words[0] != "#"]
    with_code = {name for name, _, _ in vectors}
    for line in (ROOT / "Tests/Conformance/vectors.jsonl").read_text().splitlines():
        vector = json.loads(line)
        if vector["message"] in with_code:
            vectors.append((vector["message"], vector["version"], vector["bytes"]))
    contents = sorted({name for name, _, _ in vectors if not name.endswith(("Request", "Response"))})
    for name, version, text in vectors:
        body = bytes.fromhex(text)
        message = CODEC.messages.get(name)
        if name.endswith("Request"):
            seeds.add("requests", CODEC.request_header(message.api, version, 7, "c") + body)
        elif name.endswith("Response"):
            tags = b"\0" if CODEC.response_header_has_tags(message.api, version) else b""
            seeds.add("responses", struct.pack(">hhi", message.key, version, 7) + tags + body)
        else:
            seeds.add("contents", bytes([contents.index(name)]) + struct.pack(">h", version) + body)


def archives(folder):
    """The files of each archive in a folder, by path."""
    for path in sorted(folder.glob("*.tar.gz")):
        with tarfile.open(path) as archive:
            yield {member.name: archive.extractfile(member).read() for member in archive if member.isfile()}


def logs(seeds, files):
    partitions = {}
    for path, content in files.items():
        parts = path.split("/")
        if len(parts) == 3:
            partitions.setdefault(parts[1], {})[parts[2]] = content
    for partition in partitions.values():
        segment = b""
        for name, content in sorted(partition.items()):
            suffix = Path(name).suffix
            if name == "leader-epoch-checkpoint":
                segment += b"\x05\0" + part(content)
                seeds.add("checkpoints", b"\0" + content)
            elif suffix in KINDS and name.split(".")[0].isdigit():
                if suffix == ".log":
                    for number, batch in enumerate(split_batches(content)):
                        if number < 4:
                            batch_seeds(seeds, batch)
                    content = b"".join(list(split_batches(content))[:4])
                base = int(name.split(".")[0])
                if base in BASES and len(content) < 4096:
                    segment += bytes([KINDS[suffix], BASES[base]]) + part(content)
                if suffix in (".index", ".timeindex", ".txnindex"):
                    seeds.add("indexes", bytes([KINDS[suffix] - 1, 0, 9]) + content)
                if suffix == ".snapshot":
                    seeds.add("producers", b"\1" + content)
        for choices in (0x01, 0x13, 0x37):
            seeds.add("segments", bytes([choices, 3]) + segment)


def batch_seeds(seeds, batch):
    sent = struct.pack(">q", 0) + batch[8:]
    for choices in (1, 5, 0x11):
        seeds.add("batches", bytes([choices, 12, batch[22] & 7]) + sent)
    codec = CODECS.get(batch[22] & 7)
    if codec:
        seeds.add(codec, bytes([20, 3]) + batch[61:])


def metadata(seeds, files):
    content = b""
    for path, journal in files.items():
        kind = 0 if path.endswith(".journal") else 1 if path.endswith(".snapshot") and "/metadata/" in path else None
        if kind is None:
            continue
        at, frames, records = 36, journal[:36], b""
        while at + 8 <= len(journal):
            end = at + 8 + struct.unpack_from(">I", journal, at)[0]
            if end > len(journal):
                break
            if len(frames) + end - at < 6000:
                frames += journal[at:end]
            inside = at + 32
            while inside + 4 <= end:
                size = struct.unpack_from(">I", journal, inside)[0]
                records += part(journal[inside + 4 : inside + 4 + size])
                inside += 4 + size
            at = end
        seeds.add("metadata", records[:8000])
        content += bytes([kind]) + part(frames)
    seeds.add("journals", b"\1" + content)


def logins(seeds):
    key = "A" * 43 + "="
    for mechanism, *steps in (
        (0, "u\0u\0p"),
        (1, "n,,n=u=2C,r=x,tokenauth=true", f"c=biws,r=xAAAA,p={key}"),
        (2, "n,a=u,n=u,r=x"),
        (1, "r=AAAAx,s=AAAA,i=4096", f"v={key}"),
        (3, "n,,\1auth=Bearer eyJhbGciOiJSUzI1NiJ9.e30.AA\1\1", "\1"),
    ):
        seeds.add("sasl", bytes([mechanism]) + b"".join(part(step.encode()) for step in steps))
    rsa = {"kty": "RSA", "n": "_" * 342, "e": "AQAB", "use": "sig"}
    point = {"x": "axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY", "y": "T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}
    claims = {"sub": "u", "aud": ["a"], "exp": 1e9, "nbf": 0, "iat": -1, "realm": {"roles": ["r"]}}
    for algorithm, public, size in (
        ("RS256", rsa, 256),
        ("PS512", rsa, 256),
        ("ES256", {"kty": "EC", "crv": "P-256"} | point, 64),
        ("EdDSA", {"kty": "OKP", "crv": "Ed25519"} | point, 64),
    ):
        texts = ({"keys": [public | {"kid": "k"}]}, {"alg": algorithm, "kid": "k"}, claims)
        seeds.add("jwt", b"".join(part(json.dumps(text).encode()) for text in texts) + part(b"\1" * size))
    issuer = "https://login.example"
    metadata = {"issuer": issuer, "authorization_endpoint": f"{issuer}/a?b", "token_endpoint": f"{issuer}/t"}
    metadata["token_endpoint_auth_methods_supported"] = ["client_secret_post"]
    for status, response in ((0, {"id_token": "a.b.c"}), (1, {"error": "invalid_grant"})):
        texts = [part(json.dumps(each).encode()) for each in (metadata, response)]
        seeds.add("oidc", texts[0] + bytes([status]) + texts[1] + b"A" * 43)
    seeds.add("jaas", rb"""a.B required /* c */ d=e f="\"\101\n" g='h'; // i""")
    seeds.add("jaas", f"u=3D=SCRAM-SHA-256$4096:AAAA${key}:{key}".encode())


def kerberos(seeds):
    ticket = bytes.fromhex("6082010006092a864886f7120102020100") + b"ticket"
    choice = part(b"\x01\x01\x00\x00kafka@host")
    seeds.add("gssapi", b"\x00" + part(ticket) + choice)
    seeds.add("gssapi", b"\x01" + part(ticket) + part(b"") + choice)
    for principal in b"ann@R", b"web/one.shop@OTHER":
        for rules in b"DEFAULT", rb"RULE:[1:$1@$0](.*@R)s/(.)(n*)@.*/$2\.$1/g/L,RULE:[2:$2-$1]s/x*/-/g/U":
            seeds.add("principals", part(principal) + rules)
    entry = b'com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="file:/k" principal=ann;'
    seeds.add("kerberos", part(entry) + b"0.5")
    seeds.add("kerberos", part(entry.replace(b"useKeyTab", b"useTicketCache")) + b"2:18:AAECAw==,1:17:AQ==")


def names(seeds):
    def der(tag, content):
        return bytes([tag, len(content)]) + content

    for kind in (0x03, 0x0C, 0x13, 0x14, 0x16, 0x1E, 0x30):
        common, serial = (der(0x30, der(6, bytes([0x55, 4, number])) + der(kind, b"\0a,b= ")) for number in (3, 5))
        for rules in (b"DEFAULT", rb"RULE:^CN=(.*?),(.*)$/$1\/$2/L, RULE:.*/x/"):
            seeds.add("names", part(der(0x30, der(0x31, common + serial) + der(0x31, common))) + rules)


def key_stores(seeds):
    with tempfile.TemporaryDirectory() as folder:
        root = Identity(Path(folder))
        own = root.issue("CN=broker")
    for keys, trusted in (([], []), ([own], []), ([], [root]), ([own, root], [root, own])):
        seeds.add("jks", jks("password", keys=keys, trusted=trusted)[4:])


def properties(seeds, files):
    for path, content in files.items():
        if path.endswith("meta.properties"):
            seeds.add("checkpoints", b"\2" + content)
        if path.endswith("checkpoint") and path.count("/") == 1:
            seeds.add("checkpoints", b"\1" + content)
    if os.environ.get("KAFKA_HOME"):
        for path in Path(os.environ["KAFKA_HOME"], "config").glob("*.properties"):
            seeds.add("properties", path.read_bytes())
    keys = set()
    for path in (ROOT / "Sources/Cluster/MartletConfiguration").glob("*.swift"):
        keys.update(re.findall(r'"([a-z]+(?:\.[a-z0-9]+)+)"', path.read_text()))
    for key in sorted(keys):
        for value in ("1", "true", "PLAINTEXT://:9092"):
            seeds.add("properties", f"{key}={value}\n".encode())


def write_ahead_logs(seeds):
    """Two writes and a release, with each kind of fault in the frame between them."""

    def write(end, position):
        return b"\1" + bytes(20) + struct.pack(">qqii", end, 0, position, 70) + bytes([end]) * 70

    release = b"\2" + bytes(20) + struct.pack(">q", 1)
    for choices in (0, 1, 2, 4, 8, 16, 32):
        frames = [(0, write(1, 100)), (choices, release), (0, write(2, 170))]
        seeds.add(
            "wal", b"".join(bytes([how, number, 0]) + part(entries) for number, (how, entries) in enumerate(frames))
        )


def bucket_objects(seeds):
    """The fields of each kept object, behind the byte that chooses its format."""
    choices = {b"MRTM\1": 0, b"MRTM\0": 1, b"MRTP\0": 2, b"MRTI\0": 3, b"MRTM\2": 4}
    for files in archives(FIXTURES / "buckets"):
        for content in files.values():
            # A pack has several manifests.
            for piece in re.split(b"(?=MRTM)", content):
                if piece[:5] in choices:
                    seeds.add("bucket", bytes([choices[piece[:5]]]) + piece[5:-4])


def lag_chunks(seeds):
    """Chunks of one topic, with an interval of 10 ms. Their numbers are zigzag varints, and so is the interval."""

    def chunk(number, entries):
        return part(b"\0\0" + bytes([2 * 10, 2 * number]) + b"\x02\x07orders" + bytes(entries))

    flat = chunk(30, [2] * 12)
    rising = chunk(31, [2, 0, 1, 12, 50, 120, 90, 0, 3, 2, 0, 0])
    for content in (flat, flat + rising + chunk(32, [2] * 12), rising + chunk(56, [9] * 12) + flat):
        seeds.add("lag", content)


def client_metrics(seeds):
    latency = metric("org.apache.kafka.producer.node.request.latency.avg", 1.5, node_id="node-1")
    rebalances = metric("org.apache.kafka.consumer.coordinator.rebalance.total", 2, is_sum=True)
    for payload in (latency, rebalances, latency + rebalances):
        seeds.add("otlp", payload)


def declarations(seeds):
    """The files of docs/operate/APPLY.md, and the forms of YAML that they lack."""
    for language, text in code_blocks("docs/operate/APPLY.md"):
        files = [text] if language == "yaml" else re.findall(r"<<'END'\n(.*?)^END", text, re.MULTILINE | re.DOTALL)
        for file in files:
            seeds.add("declarations", file.encode())
    seeds.add("declarations", b"topics:\n- &a {name: a, config: {cleanup.policy: [compact]}}\n- {<<: *a, name: b}\n")
    seeds.add("declarations", b'{"acls": [{"principal": "*", "role": ["admin"], "cluster": true, "host": "::1"}]}')


def main():
    seeds = Seeds(sys.argv[1])
    messages(seeds)
    logins(seeds)
    names(seeds)
    key_stores(seeds)
    kerberos(seeds)
    write_ahead_logs(seeds)
    client_metrics(seeds)
    bucket_objects(seeds)
    lag_chunks(seeds)
    declarations(seeds)
    for subnet in ("10.0.0.0/8", "0.0.0.0/0", "192.0.2.1/32", "2001:db8::/32", "::/0", "::ffff:10.0.0.0/104"):
        seeds.add("subnets", subnet.encode())
    for files in archives(FIXTURES):
        logs(seeds, files)
        metadata(seeds, files)
        properties(seeds, files)
    for codec in ("gzip", "snappy", "lz4", "zstd"):
        seeds.add(codec, bytes([10, 1]) + b"martlet " * 40)


main()
