"""Rounds in which a disk, the memory or the workers of a site run out, and harmless events that look the same."""
