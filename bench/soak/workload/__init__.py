"""The application: a shop whose writers record what they commit."""
