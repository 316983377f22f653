"""What the Python tests and the benchmarks share. README.md says where to find what."""
