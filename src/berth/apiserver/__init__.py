"""The rules and the storage of an API server, without HTTP. The sandbox and worlds share them."""
