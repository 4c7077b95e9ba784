version: 1
pods: []
copies: 0
emptied:
- web-3
nodes:
- web-3
moves:
- namespace: default
  name: shop-0
  uid: b19594c7-6746-463b-871c-b60c7eafbe04
  to: web-2
  from: web-3
- namespace: default
  name: shop-3
  uid: 086dc63c-f919-465b-b5b6-9af00dc50e9f
  to: web-1
  from: web-3
