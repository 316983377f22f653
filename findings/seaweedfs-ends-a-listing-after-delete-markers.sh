#!/usr/bin/env bash
# SeaweedFS 4.18 (conda-forge), a bucket with versioning: ListObjectsV2 leaves out existing objects, and says that it is complete.
#
# The counts fit a server that looks at max-keys + 2 entries, and drops the deleted ones only afterwards. With two or more delete markers
# among them, it reports no further page. A program that deletes its oldest objects therefore ends up with an empty listing.
#
# Seen on 2027-01-01 with botocore 1.45.8:
#   1020 objects: 1020 are listed; after 10 deletions: 992, and 0 with pages of 5; the last object can be read: True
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


def count_listed(page_size):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket="example", Prefix="data/", PaginationConfig={"PageSize": page_size})
    return sum(len(page.get("Contents", [])) for page in pages)


keys = [f"data/{number:04}" for number in range(1020)]
server = subprocess.Popen(["seaweedfs/bin/weed", "server", "-s3", *options], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
try:
    create_bucket()
    s3.put_bucket_versioning(Bucket="example", VersioningConfiguration={"Status": "Enabled"})
    for key in keys:
        s3.put_object(Bucket="example", Key=key, Body=b"hello")
    before = count_listed(1000)
    for key in keys[:10]:
        s3.delete_object(Bucket="example", Key=key)
    after = count_listed(1000)
    in_small_pages = count_listed(5)
    is_readable = s3.get_object(Bucket="example", Key=keys[-1])["Body"].read() == b"hello"
finally:
    server.kill()
    server.wait()
print(f"1020 objects: {before} are listed; after 10 deletions: {after}, and {in_small_pages} with pages of 5; the last object can be read: {is_readable}")
assert (before, after, in_small_pages, is_readable) == (1020, 992, 0, True), "SeaweedFS behaves differently now"
END
