"""Hosts on which people work. `play` runs one `situation`, and `scene` judges it as a user would."""
