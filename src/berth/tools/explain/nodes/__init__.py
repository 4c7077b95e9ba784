"""Explains why nodes reject a pod. `main_rejection` chooses among the `Obstacle`s of `filter_rejections`."""
