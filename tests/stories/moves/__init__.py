"""Real applications' databases, and a judge of their copies that does not use Synod."""
