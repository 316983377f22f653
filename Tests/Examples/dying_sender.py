"""Examples/messaging's sender, killed before or after one of its notes. Arguments: KEY before|after STATE."""
import os
import signal
import sys

import sender
import topics

write = topics.write


def write_or_die(topic, key, value):
    def reach(moment):
        if topic == topics.NOTES and [key, moment, value["state"]] == sys.argv[1:]:
            os.kill(os.getpid(), signal.SIGKILL)

    reach("before")
    write(topic, key, value)
    reach("after")


topics.write = write_or_die
signal.alarm(120)  # Ends a sender that never reaches the step.
sender.Sender().run()
