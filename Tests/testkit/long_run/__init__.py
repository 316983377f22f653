"""The parts of the long run. README.md describes them."""
