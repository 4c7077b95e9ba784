"""Questions: scheduling cycles whose results are only reported."""
