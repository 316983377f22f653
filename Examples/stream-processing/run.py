"""Starts the parts of this example: make example-stream-processing"""

from runner import Example

with Example(__file__) as example:
    example.start_broker()
    example.martlet("topic", "create", "sales", "--if-not-exists", "--partitions=2", "--config=retention.ms=-1")
    example.martlet("topic", "create", "totals", "--if-not-exists", "--partitions=1", "--config=cleanup.policy=compact")
    example.start("batch", "python", "batch.py", "--nightly")
    example.start("stream", "python", "stream.py")
    example.start("tills", "python", "tills.py")
    example.serve("'python report.py' shows the numbers.")
