"""The parts of scale.py that measure the gain from more nodes."""
