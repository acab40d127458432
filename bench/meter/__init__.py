"""The parts of meters.py."""
