"""The checks. None of them relies on Synod to compare rows."""
