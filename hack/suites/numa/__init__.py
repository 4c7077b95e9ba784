"""Records what the kubelet and scheduler-plugins answer about NUMA zones."""
