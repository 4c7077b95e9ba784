"""Prints answers, shows the progress of long work, and names commands as the user has typed them."""
