version: 1
pods:
- namespace: default
  name: indexer
  uid: b675e141-746b-4bfe-bcd3-00e0252ae6cc
  to: web-1
copies: 0
nodes:
- web-1
moves:
- namespace: default
  name: shop-2
  uid: 16e6895e-e08b-4c50-80ba-44e9195e2817
  to: web-3
  from: web-1
