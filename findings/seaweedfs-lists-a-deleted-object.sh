#!/usr/bin/env bash
# SeaweedFS 4.18 (conda-forge): an object that was written before versioning was turned on stays in ListObjectsV2 after its deletion.
# Reading it gives NoSuchKey. An object that was written afterwards disappears, as both do on MinIO 2025-01-20 and VersityGW 1.8.0.
#
# So a check that compares a backup with a listing takes a deleted object for present.
#
# Seen on 2027-01-01 with botocore 1.45.8:
#   after deleting both objects, listed: ['data/before']; readable: []
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
micromamba create -q -y -p "$place/seaweedfs" -c conda-forge seaweedfs=4.18
python3 -m venv "$place/python"
"$place/python/bin/pip" install -q --disable-pip-version-check botocore==1.45.8
cd "$place"
AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=testsecret python/bin/python - <<'END'
import socket
import subprocess
import time

import botocore.config
import botocore.exceptions
import botocore.session

names = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]
sockets = [socket.create_server(("127.0.0.1", 0)) for _ in names]
ports = {name: each.getsockname()[1] for name, each in zip(names, sockets)}
for each in sockets:
    each.close()
options = ["-dir=.", "-ip=127.0.0.1", "-master.peers=none", "-s3.port.iceberg=0"]
options += ["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]
options += [f"-{name}={port}" for name, port in ports.items()]
s3 = botocore.session.Session().create_client(
    "s3", region_name="us-east-1", endpoint_url=f"http://127.0.0.1:{ports['s3.port']}",
    config=botocore.config.Config(retries={"total_max_attempts": 1}, proxies={}))


def create_bucket():
    for _ in range(600):
        try:
            return s3.create_bucket(Bucket="example")
        except botocore.exceptions.EndpointConnectionError:
            time.sleep(0.1)
    raise SystemExit("the server did not start")


def is_readable(key):
    try:
        s3.get_object(Bucket="example", Key=key)
    except s3.exceptions.NoSuchKey:
        return False
    return True


keys = ["data/before", "data/after"]
server = subprocess.Popen(["seaweedfs/bin/weed", "server", "-s3", *options], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
try:
    create_bucket()
    s3.put_object(Bucket="example", Key="data/before", Body=b"hello")
    s3.put_bucket_versioning(Bucket="example", VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket="example", Key="data/after", Body=b"hello")
    for key in keys:
        s3.delete_object(Bucket="example", Key=key)
    listed = [entry["Key"] for entry in s3.list_objects_v2(Bucket="example", Prefix="data/").get("Contents", [])]
    readable = [key for key in keys if is_readable(key)]
finally:
    server.kill()
    server.wait()
print(f"after deleting both objects, listed: {listed}; readable: {readable}")
assert listed == ["data/before"] and not readable, "SeaweedFS behaves differently now"
END
