"""Temporary servers on loopback. The integration stories use them too."""
