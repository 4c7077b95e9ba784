"""What is broken or mistaken about a pod or its cluster, and so comes before a new node or a smaller request."""
