#!/usr/bin/env bash
# pyiceberg 0.12.0: a commit of a writer whose table is out of date is repeated on top of the newer table. With 0.11.1 it is refused.
#
# A sink that stores its offset in each commit relies on that refusal: it is what stops a paused sink after another one has taken over.
# The retries are deliberate, and Iceberg's Java library has them too. But after the upgrade, an unchanged sink writes its rows twice,
# with only a warning in the log. The table property commit.retry.num-retries=0 brings the refusal back.
#
# Two writers read the offset 0, and both append the record at that offset. Seen on 2026-12-30:
#   pyiceberg 0.11.1: by default refused, 1 rows; without retries refused, 1 rows
#   pyiceberg 0.12.0: by default committed, 2 rows; without retries refused, 1 rows
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/python"
cat > "$folder/writers.py" <<'END'
import sys
import tempfile

import pyarrow as pa
import pyiceberg
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.exceptions import CommitFailedException


def second_commit(properties):
    warehouse = tempfile.mkdtemp(dir=sys.argv[1])
    catalog = SqlCatalog("c", uri=f"sqlite:///{warehouse}/catalog.db", warehouse=f"file://{warehouse}")
    catalog.create_namespace("n")
    rows = pa.table({"offset": [0]})
    first = catalog.create_table("n.t", rows.schema, properties=properties)
    second = catalog.load_table("n.t")
    first.append(rows, snapshot_properties={"next-offset": "1"})
    try:
        second.append(rows, snapshot_properties={"next-offset": "1"})
        outcome = "committed"
    except CommitFailedException:
        outcome = "refused"
    return f"{outcome}, {len(catalog.load_table('n.t').scan().to_arrow())} rows"


by_default = second_commit({})
without_retries = second_commit({"commit.retry.num-retries": "0"})
print(f"pyiceberg {pyiceberg.__version__}: by default {by_default}; without retries {without_retries}")
assert (by_default, without_retries) == (sys.argv[2], "refused, 1 rows"), "pyiceberg behaves differently now"
END
for expected in '0.11.1:refused, 1 rows' '0.12.0:committed, 2 rows'; do
	"$folder/python/bin/pip" install -q --disable-pip-version-check --no-compile pyarrow==27.0.0 "pyiceberg[sql-sqlite]==${expected%:*}"
	"$folder/python/bin/python" "$folder/writers.py" "$folder" "${expected#*:}"
done
