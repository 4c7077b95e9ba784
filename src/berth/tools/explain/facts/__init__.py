"""Reads single facts about a pod or a node, such as the state of a claim. The causes are built from them."""
