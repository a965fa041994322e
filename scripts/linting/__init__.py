"""The parts of scripts/lint.py."""
