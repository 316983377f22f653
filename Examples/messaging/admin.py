"""Shows the messages that are dead or unsure, and tells the sender what to do with them."""
import argparse
import sys

import topics

parser = argparse.ArgumentParser(description=__doc__)
commands = parser.add_subparsers(dest="command", required=True)
commands.add_parser("list", help="show them")
commands.add_parser("redrive", help="try all dead messages again")
commands.add_parser("resend", help="send one message again").add_argument("key")
commands.add_parser("drop", help="do not send one message again").add_argument("key")
arguments = parser.parse_args()

dead = topics.read_table(topics.PARKED["dead"])
parked = dead | topics.read_table(topics.PARKED["unsure"])


def decide(key, decision, note):
    topics.write(topics.REQUESTS, key, note["version"], headers={"decision": decision})
    print(f"The sender will {decision} {key}.")


if arguments.command == "list":
    for key, note in sorted(parked.items()):
        print(f"{key:<14} {note['state']:<8} {note['reason']}")
elif arguments.command == "redrive":
    for key, note in sorted(dead.items()):
        decide(key, "resend", note)
elif arguments.key in parked:
    decide(arguments.key, arguments.command, parked[arguments.key])
else:
    sys.exit(f"{arguments.key} is neither dead nor unsure.")
