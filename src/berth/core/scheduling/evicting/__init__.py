"""Carries out preemptions: evicts the victims of pods and of groups, and waits until they are gone."""
