"""NodeResourceTopologyMatch: keeps pods off nodes whose kubelet would refuse them for their NUMA zones."""
