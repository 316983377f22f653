"""Usage: skip.py OFFSET. Moves the table's position past the record at which the sink has stopped.

If that record was a real change, the table no longer equals the database.
"""

import sys

import lake

if len(sys.argv) != 2 or not sys.argv[1].isdecimal():
    sys.exit(__doc__)
offset = int(sys.argv[1])
table = lake.open_table()
position = lake.stored_position(table)
if position is None or position.next_offset != offset:
    sys.exit(f"The sink has not stopped at offset {offset}.")
lake.commit(table, changes=[], position=lake.Position(position.topic_id, next_offset=offset + 1))
print(f"skipped offset {offset}")
