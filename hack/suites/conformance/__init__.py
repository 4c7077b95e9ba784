"""Compares Berth with recorded decisions of kube-scheduler (golden vectors).

``python -m hack.suites.conformance`` runs them. So does ``tests/hack/suites/conformance/test_vectors.py``.
"""
