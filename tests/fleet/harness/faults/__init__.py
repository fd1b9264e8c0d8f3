"""Plays faults and harmless work that a seed has chosen, on real software. `tests/faults.md` explains it."""
