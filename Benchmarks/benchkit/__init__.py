"""What the benchmarks share. ../README.md says where to find what."""
